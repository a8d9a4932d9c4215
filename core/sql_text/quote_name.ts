/** Quotes the name of a table, a column or another object. */
export function quoteName(name: string): string {
  return `"${name.replaceAll('"', '""')}"`;
}
