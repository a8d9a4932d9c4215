/** Each `TextDecoder` label with its description. The empty label stands for the default. */
const ENCODINGS: readonly (readonly [label: string, description: string])[] = [
  ["", "Unicode (UTF-8, or as the byte order mark declares)"],
  ["windows-1252", "Western European (Windows-1252)"],
  ["windows-1250", "Central European (Windows-1250)"],
  ["windows-1251", "Cyrillic (Windows-1251)"],
  ["windows-1253", "Greek (Windows-1253)"],
  ["windows-1254", "Turkish (Windows-1254)"],
  ["windows-1255", "Hebrew (Windows-1255)"],
  ["windows-1256", "Arabic (Windows-1256)"],
  ["windows-1257", "Baltic (Windows-1257)"],
  ["macintosh", "Western European (Mac OS Roman)"],
  ["shift_jis", "Japanese (Shift JIS)"],
  ["gb18030", "Simplified Chinese (GB 18030)"],
  ["big5", "Traditional Chinese (Big5)"],
  ["euc-kr", "Korean (EUC-KR)"],
  ["utf-16le", "UTF-16 without a byte order mark (little-endian)"],
  ["utf-16be", "UTF-16 without a byte order mark (big-endian)"],
];

interface EncodingChoiceProps {
  readonly encoding: string | undefined;
  readonly onChange: (encoding: string | undefined) => void;
}

export function EncodingChoice({ encoding = "", onChange }: EncodingChoiceProps) {
  return (
    <label class="field">
      <span>Encoding</span>
      <select value={encoding} onChange={(event) => onChange(event.currentTarget.value || undefined)}>
        {ENCODINGS.map(([label, description]) => <option key={label} value={label}>{description}</option>)}
      </select>
    </label>
  );
}
