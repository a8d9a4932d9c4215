/**
 * Assigns distinct file names to names that differ only in case. On a case-insensitive file system, the first
 * such name is used unchanged, and each later name gets a suffix that encodes its case.
 */

/** Returns `NAME~case-MASK`. Bit n of the hexadecimal mask is set if character n is uppercase: `shop~case-0`, `Shop~case-1`. */
export function withCaseSuffix(name: string): string {
  const mask = [...name].reduceRight((bits, each) => bits * 2n + (/[A-Z]/.test(each) ? 1n : 0n), 0n);
  return `${name}~case-${mask.toString(16)}`;
}

/** Reverses `withCaseSuffix`. Any other file name is returned unchanged. */
export function withoutCaseSuffix(fileName: string): string {
  const name = fileName.replace(/~case-[0-9a-f]+$/, "");
  return name !== fileName && withCaseSuffix(name) === fileName ? name : fileName;
}
