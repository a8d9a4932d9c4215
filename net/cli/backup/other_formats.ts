/** Recognizes compressed files and archives that users mistake for a database or a script. */

/**
 * Each entry has the magic bytes in hex, a description, and the command that unpacks the file to standard
 * output.
 */
const FORMATS: readonly (readonly [start: string, name: string, unpack: string])[] = [
  ["1f8b", "compressed", "zcat"],
  ["28b52ffd", "compressed", "zstdcat"],
  ["fd377a585a00", "compressed", "xzcat"],
  ["425a68", "compressed", "bzcat"],
  ["504b0304", "a ZIP archive", "unzip -p"],
  // "PGDMP", written by pg_dump -Fc.
  ["5047444d50", "a PostgreSQL archive", "pg_restore -f -"],
];

/** Returns advice if the header matches one of these formats. Returns undefined if the file could be a script. */
export function otherFormat(header: Uint8Array): string | undefined {
  const start = header.toHex();
  const [, name, unpack] = FORMATS.find(([bytes]) => start.startsWith(bytes)) ?? [];
  return name && `it is ${name}; unpack it to standard input: ${unpack} FILE | walraft load … -`;
}
