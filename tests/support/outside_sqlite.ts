import { DatabaseSync } from "node:sqlite";
import type { Frame } from "../../core/pages/entry_body.ts";

const PAGE_BYTES = 4_096;

/** Runs a transaction on a database file in native SQLite and returns the changed pages. */
export function changedPages(file: Uint8Array, sql: string): Frame[] {
  const path = Deno.makeTempFileSync();
  try {
    Deno.writeFileSync(path, file);
    const database = new DatabaseSync(path);
    database.exec(`PRAGMA journal_mode = memory; BEGIN; ${sql}; COMMIT`);
    database.close();
    const after = Deno.readFileSync(path);
    return Array.from({ length: after.length / PAGE_BYTES }, (_, i) => ({
      pageNumber: i + 1,
      bytes: after.slice(i * PAGE_BYTES, (i + 1) * PAGE_BYTES),
    })).filter(({ pageNumber, bytes }) =>
      bytes.some((byte, i) => byte !== file[(pageNumber - 1) * PAGE_BYTES + i])
    );
  } finally {
    Deno.removeSync(path);
  }
}
