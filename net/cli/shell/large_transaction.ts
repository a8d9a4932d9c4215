import type { Client } from "../../client/mod.ts";
import type { Request } from "../../client/scripts/pending_statements.ts";
import type {
  CommitFacts,
  OpenTransaction,
  ScriptResult,
  SendOptions,
} from "../../client/scripts/script_requests.ts";
import { atStatement } from "../../client/scripts/script_requests.ts";
import { invalidArgument } from "../../client/walraft_error.ts";
import { openStream } from "../backup/file_stream.ts";
import { explainUnknownOutcome } from "../backup/unknown_outcome.ts";
import { checkStillEmpty, findContent } from "../backup/upload.ts";
import { FileWriter } from "../engine/file_writer.ts";

/** Returns undefined if the database has tables. */
export async function openLarge(
  client: Client,
  name: string,
  options: SendOptions,
): Promise<OpenTransaction | undefined> {
  const { bytes } = await findContent(client, name, options);
  return bytes === undefined ? new LargeTransaction(client, name) : undefined;
}

/** Runs a transaction such as a whole dump in a local file, which is then uploaded atomically. */
class LargeTransaction implements OpenTransaction {
  readonly #client: Client;
  readonly #name: string;
  readonly #directory = Deno.makeTempDirSync({ prefix: "walraft-shell-" });
  readonly #path = `${this.#directory}/transaction.db`;
  readonly #db = new FileWriter(this.#path);
  /** Undefined before the first statement. */
  #foreignKeys: "on" | "off" | undefined;

  constructor(client: Client, name: string) {
    this.#client = client;
    this.#name = name;
  }

  async runAll(requests: readonly Request[]): Promise<ScriptResult[]> {
    const results: ScriptResult[] = [];
    for (const request of requests) {
      const { foreignKeys } = request;
      if (foreignKeys !== (this.#foreignKeys ?? "on")) {
        this.#db.run({ sql: `PRAGMA foreign_keys = ${foreignKeys}` });
      }
      if (this.#foreignKeys === undefined) this.#db.run({ sql: "BEGIN" });
      this.#foreignKeys = foreignKeys;
      const result = await this.#db.resultOf(request).catch((cause: Error) => {
        throw atStatement(invalidArgument(cause.message, cause), results.length);
      });
      results.push(result);
    }
    return results;
  }

  /** The statement timeout does not apply to the upload. */
  async commit({ timeoutMs: _, ...options }: SendOptions): Promise<CommitFacts> {
    const { index: ifUnchangedSince, orderSql } = await checkStillEmpty(this.#client, this.#name, options);
    if (orderSql !== undefined) this.#db.run({ sql: orderSql });
    this.#db.run({ sql: "COMMIT" });
    const warnings = this.#db.finish();
    const { index } = await this.#client.database(this.#name)
      .restore(() => openStream(this.#path), { ...options, ifUnchangedSince }).catch((error) => {
        throw explainUnknownOutcome(error, this.#name);
      });
    return { index, warnings };
  }

  async end(): Promise<void> {
    this.#db[Symbol.dispose]();
    await Deno.remove(this.#directory, { recursive: true });
  }
}
