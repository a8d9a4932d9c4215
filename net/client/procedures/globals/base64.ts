import { decodeBytes, encodeBytes } from "../../../../core/base/base64.ts";

/** Encodes a binary string (one byte per character) as base64. */
export function btoa(text: string): string {
  const bytes = Uint8Array.from(String(text), (character) => {
    if (character > "\xff") {
      throw new RangeError("btoa accepts only Latin-1 characters; encode other text with TextEncoder first");
    }
    return character.charCodeAt(0);
  });
  return encodeBytes(bytes);
}

export function atob(base64: string): string {
  const digits = String(base64).replace(/[\t\n\f\r ]/g, "").replace(/={1,2}$/, "");
  return Array.from(decodeBytes(digits + "=".repeat(-digits.length & 3)), (byte) => String.fromCharCode(byte))
    .join("");
}
