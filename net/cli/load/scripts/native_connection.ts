import { DatabaseSync } from "node:sqlite";
import { NativeAdditions } from "../native/native_additions.ts";
import type { Sqlite } from "../native/native_sqlite.ts";
import { SQL_ADDITIONS } from "../../../node/sql_additions.ts";

/**
 * A connection to a local file that evaluates SQL as a node does. Native SQLite takes local time from the
 * process, so the process uses UTC until the connection is disposed.
 */
export class NativeConnection implements Disposable {
  readonly db: DatabaseSync;
  readonly additions: NativeAdditions;
  readonly #timeZone = Deno.env.get("TZ");

  constructor(path: string, mode: "read_only" | "read_write") {
    // A dump may write to the schema table, and a schema may use double-quoted strings, as in CHECK (a <> "").
    const options = {
      readOnly: mode === "read_only",
      defensive: false,
      enableForeignKeyConstraints: false,
      enableDoubleQuotedStringLiterals: true,
    };
    this.db = new DatabaseSync(path, options);
    // Deno's type definitions lack some of the driver's methods.
    this.additions = new NativeAdditions(this.db as unknown as Sqlite, SQL_ADDITIONS.functions);
    Deno.env.set("TZ", "UTC");
  }

  [Symbol.dispose](): void {
    if (this.#timeZone === undefined) Deno.env.delete("TZ");
    else Deno.env.set("TZ", this.#timeZone);
    this.db.close();
  }
}
