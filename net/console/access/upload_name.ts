/** Matches the database names that the server accepts. */
const NAME = /^[A-Za-z0-9_][A-Za-z0-9_.-]{0,63}$/;

/**
 * Derives a database name from a file name: `Kunden 2026.sqlite3` becomes `Kunden-2026`. Returns "" if no
 * valid name remains.
 */
export function nameOfFile(fileName: string): string {
  const name = fileName.replace(/\.(db|sqlite3?|db3)$/i, "")
    .replace(/[^A-Za-z0-9_.-]+/g, "-").replace(/^[-.]+|[-.]+$/g, "").slice(0, 64);
  return NAME.test(name) ? name : "";
}

/** Returns `name`, or a variant such as `shop-2` if it is taken. */
export function unusedName(name: string, taken: ReadonlySet<string>): string {
  let unused = name;
  for (let count = 2; taken.has(unused); count++) {
    unused = `${name.slice(0, 63 - String(count).length)}-${count}`;
  }
  return unused;
}
