/** What an uploaded file is called. Pure. */

/** As nodes take names. */
const NAME = /^[A-Za-z0-9_][A-Za-z0-9_.-]{0,63}$/;

/** `Kunden 2026.sqlite3` gives `Kunden-2026`; empty where nothing is left. */
export function nameOfFile(fileName: string): string {
  const name = fileName.replace(/\.(db|sqlite3?|db3)$/i, "")
    .replace(/[^A-Za-z0-9_.-]+/g, "-").replace(/^[-.]+|[-.]+$/g, "").slice(0, 64);
  return NAME.test(name) ? name : "";
}
