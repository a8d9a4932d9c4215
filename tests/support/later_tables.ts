import { Buffer } from "node:buffer";
import { DatabaseSync } from "node:sqlite";

/**
 * Adds system tables that a future walraft version might create, including a table whose name has SQLite's
 * reserved prefix.
 */
export function withLaterTables(file: Uint8Array): Uint8Array {
  const path = Deno.makeTempFileSync();
  try {
    Deno.writeFileSync(path, file);
    const database = new DatabaseSync(path);
    database.exec("CREATE TABLE walraft_later(a); CREATE INDEX walraft_later_a ON walraft_later(a)");
    // SQLite rejects the reserved prefix, so the name is patched in the file afterward.
    database.exec("CREATE TABLE sqlite0walraft_later(a)");
    database.close();
    const bytes = Buffer.from(Deno.readFileSync(path)).toString("latin1");
    return Buffer.from(bytes.replaceAll("sqlite0walraft", "sqlite_walraft"), "latin1");
  } finally {
    Deno.removeSync(path);
  }
}
