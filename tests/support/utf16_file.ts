import { DatabaseSync } from "node:sqlite";

/** Returns a UTF-16 database file with one table, `t(a)`. Other programs can create such files. */
export function utf16File(encoding: "UTF-16le" | "UTF-16be" = "UTF-16le"): Uint8Array {
  const path = Deno.makeTempFileSync();
  try {
    const made = new DatabaseSync(path);
    made.exec(`PRAGMA encoding = '${encoding}'; CREATE TABLE t (a); INSERT INTO t VALUES ('früher'), ('😀')`);
    made.close();
    return Deno.readFileSync(path);
  } finally {
    Deno.removeSync(path);
  }
}
