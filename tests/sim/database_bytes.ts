import { DatabaseSync } from "node:sqlite";
import { presentAsView } from "../../core/pages/database_header.ts";

/**
 * Opens a `.db` file in native SQLite. Returns the result of `integrity_check` and the items in the `list`
 * table, if it exists.
 */
export function readList(
  parts: readonly Uint8Array[],
): { readonly integrity: string; readonly items: readonly number[] } {
  const path = Deno.makeTempFileSync({ suffix: ".db" });
  try {
    const file = Deno.openSync(path, { write: true });
    for (const part of parts) for (let at = 0; at < part.length;) at += file.writeSync(part.subarray(at));
    file.close();
    const database = new DatabaseSync(path, { readOnly: true });
    try {
      const [row] = database.prepare("PRAGMA integrity_check").all() as { integrity_check: string }[];
      const integrity = row?.integrity_check ?? "no result";
      if (integrity !== "ok") return { integrity, items: [] };
      const tables = database.prepare("SELECT name FROM sqlite_schema WHERE name = 'list'").all();
      if (tables.length === 0) return { integrity, items: [] };
      const rows = database.prepare("SELECT item FROM list ORDER BY id").all() as { item: number }[];
      return { integrity, items: rows.map(({ item }) => item) };
    } catch (error) {
      return { integrity: String(error), items: [] };
    } finally {
      database.close();
    }
  } finally {
    Deno.removeSync(path);
  }
}

/** Runs queries on a database's pages in native SQLite. Returns each query's rows as JSON, if its tables exist. */
export function queryPages(pages: readonly Uint8Array[], queries: readonly string[]): (string | undefined)[] {
  const path = Deno.makeTempFileSync({ suffix: ".db" });
  try {
    const bytes = joined(pages);
    presentAsView(bytes, 1, pages.length);
    Deno.writeFileSync(path, bytes);
    const database = new DatabaseSync(path, { readOnly: true });
    try {
      return queries.map((sql) => {
        try {
          return JSON.stringify(database.prepare(sql).all().map(Object.values));
        } catch (error) {
          if (!String(error).includes("no such table")) throw error;
        }
      });
    } finally {
      database.close();
    }
  } finally {
    Deno.removeSync(path);
  }
}

export function joined(parts: readonly Uint8Array[]): Uint8Array {
  const whole = new Uint8Array(parts.reduce((sum, { length }) => sum + length, 0));
  let offset = 0;
  for (const part of parts) {
    whole.set(part, offset);
    offset += part.length;
  }
  return whole;
}

export async function* feed(chunks: readonly Uint8Array[]): AsyncGenerator<Uint8Array> {
  yield* chunks;
}
