/** A single node whose writer sessions return to the main thread at every opportunity. */
import { Buffer } from "node:buffer";
import type { NodeError } from "../../core/base/errors.ts";
import type { Transaction } from "../../core/service/sql.ts";
import type { ClientState, SqlParameter } from "../../core/sql/values.ts";
import { inExecutor } from "./inline_engine.ts";
import { metric, NodeCluster, type NodeTuning } from "./node_cluster.ts";

export type Step = readonly [sql: string, ...parameters: SqlParameter[]];

export const OPTIONS = { format: "json", rowShape: "arrays", timeoutMs: 10_000 } as const;
/** Changes nothing, and needs an executor. */
export const HANDOVER: Step = [inExecutor("SELECT 1")];

export class InlineCluster extends NodeCluster implements AsyncDisposable {
  static open(
    schema: readonly string[],
    tuning: NodeTuning = {},
    databases = ["main"],
  ): Promise<InlineCluster> {
    return new InlineCluster(1, { inline: { isEager: true }, ...tuning }).start(schema, databases);
  }

  async start(schema: readonly string[], databases: readonly string[]): Promise<this> {
    await this.addVoters(1);
    for (const database of databases) for (const sql of schema) await this.execute(sql, database);
    // The first query starts loading the main thread's SQLite.
    await this.rows(1, "SELECT 0", { database: databases[0]! });
    return this;
  }

  get inlineCount(): number {
    return metric(this.node(1), "short_writes_total");
  }

  get inlineReadCount(): number {
    return metric(this.node(1), "short_reads_total");
  }

  begin(database = "main", client?: ClientState): Promise<Transaction> {
    return this.finish(
      this.node(1).beginTransaction(database, { access: "write", timeoutMs: 10_000, client }),
    );
  }

  async run(open: Transaction, [sql, ...parameters]: Step): Promise<{ rows?: unknown[][] }> {
    if (sql === "COMMIT") return await this.finish(open.commit(10_000).then(() => ({})));
    const { bytes } = await this.finish(open.run({ sql, parameters }, OPTIONS));
    return JSON.parse(`{${new TextDecoder().decode(bytes)}}`);
  }

  /** Returns the result or error of each step except `HANDOVER`. Rolls back unless a step commits. */
  async transact(steps: readonly Step[], database = "main", client?: ClientState): Promise<unknown[]> {
    const open = await this.begin(database, client);
    const results = [];
    for (const step of steps) {
      const result = await this.run(open, step).catch(({ code, message }: NodeError) => ({ code, message }));
      if (step !== HANDOVER) results.push({ sql: step[0], ...result, isOpen: open.isOpen });
    }
    await this.finish(open.rollback());
    return results;
  }

  /** Omits the file header, which contains the log index. */
  async pages(database: string): Promise<Buffer> {
    const { chunks } = await this.finish(this.node(1).backup(database, 10_000));
    return Buffer.concat(await this.finish(Array.fromAsync(chunks))).subarray(100);
  }

  [Symbol.asyncDispose](): Promise<void> {
    return this.close();
  }
}
