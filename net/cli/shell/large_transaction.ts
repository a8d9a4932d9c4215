import type { Database, SqlStatement } from "../../client/mod.ts";
import { openStream } from "../backup/file_stream.ts";
import { explainUnknownOutcome } from "../backup/unknown_outcome.ts";
import { PrivateDatabase } from "../scripts/private_database.ts";

/**
 * A transaction that is too large for one request, such as a whole dump. If the database has no tables, the
 * transaction runs in a local file, which is then uploaded atomically.
 */
export class LargeTransaction implements Disposable {
  readonly #directory = Deno.makeTempDirSync({ prefix: "walraft-shell-" });
  readonly #path = `${this.#directory}/transaction.db`;
  readonly #db = new PrivateDatabase(this.#path);
  count = 0;

  /** @param foreignKeys the shell's setting when the transaction began */
  constructor(foreignKeys: "on" | "off") {
    if (foreignKeys === "off") this.#db.run({ sql: "PRAGMA foreign_keys = OFF" });
    this.#db.run({ sql: "BEGIN" });
  }

  async add(statement: SqlStatement): Promise<void> {
    await this.#db.runAny(statement);
    this.count++;
  }

  async commit(
    database: Database,
    options: { readonly signal: AbortSignal; readonly ifUnchangedSince: number },
  ): Promise<{ index: number; warnings: readonly string[] }> {
    this.#db.run({ sql: "COMMIT" });
    const warnings = this.#db.finish();
    const { index } = await database.restore(() => openStream(this.#path), options).catch((error) => {
      throw explainUnknownOutcome(error, database.name);
    });
    return { index, warnings };
  }

  [Symbol.dispose](): void {
    this.#db[Symbol.dispose]();
    Deno.removeSync(this.#directory, { recursive: true });
  }
}
