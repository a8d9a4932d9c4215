import { deepStrictEqual, ok } from "node:assert/strict";
import type { LogIndex, NodeId } from "../../core/base/ids.ts";
import type { RollbackOptions, RollbackResponse } from "../../core/service/databases.ts";
import { NodeCluster, type NodeTuning } from "./node_cluster.ts";

/**
 * A `NodeCluster` whose database `main` contains rows 1 and 2. The `past` field holds a log index at which
 * the database contained only row 1.
 */
export class RollbackCluster extends NodeCluster {
  past: LogIndex = 0;

  /** Starts the cluster with the first row checkpointed into the `.db` files. */
  static override async start(size: number, tuning: NodeTuning = {}): Promise<RollbackCluster> {
    const cluster = await new RollbackCluster(1, { retainMs: 20_000, ...tuning }).addVoters(size);
    await cluster.execute("CREATE TABLE t (a)");
    cluster.past = await cluster.insert(1);
    await cluster.checkpointAll("main");
    await cluster.insert(2);
    return cluster;
  }

  async insert(value: number, database = "main"): Promise<LogIndex> {
    return (await this.execute(`INSERT INTO t VALUES (${value})`, database)).index;
  }

  async checkpointAll(database: string): Promise<void> {
    for (const { id } of this.members) {
      await this.rows(id, "SELECT 1", { database });
      await this.checkpoint(id, database);
    }
  }

  /**
   * Starts a rollback. By default, the target is the log index in `past`, and the current state is saved in a
   * database named `undone`.
   */
  begin(
    options: Partial<RollbackOptions> = {},
    id = this.leaderId,
    name = "main",
  ): Promise<RollbackResponse> {
    const usual = { target: { index: this.past }, keepAs: "undone", timeoutMs: 10_000 };
    return this.node(id).rollback(name, { ...usual, ...options });
  }

  rollBack(
    options: Partial<RollbackOptions> = {},
    id = this.leaderId,
    name = "main",
  ): Promise<RollbackResponse> {
    return this.finish(this.begin(options, id, name));
  }

  /** Returns the rows of each database on one node. */
  async contents(id: NodeId): Promise<Record<string, unknown[]>> {
    await this.until(() => this.node(id).isReady());
    const contents: Record<string, unknown[]> = {};
    for (const { name: database } of await this.finish(this.node(id).listDatabases())) {
      if (database === "_walraft" || database === "filler") continue;
      contents[database] = (await this.rows(id, "SELECT a FROM t ORDER BY a", { database })).flat();
    }
    return contents;
  }

  async expect(contents: Record<string, number[]>): Promise<void> {
    for (const { id } of this.members) {
      deepStrictEqual(await this.contents(id), contents, `node ${id}`);
    }
  }

  /** Writes enough to overflow a 2 MiB Raft log. */
  async fillLog(): Promise<void> {
    await this.execute("CREATE TABLE IF NOT EXISTS t (a)", "filler");
    for (let i = 0; i < 40; i++) {
      await this.execute("REPLACE INTO t (rowid, a) VALUES (1, randomblob(100000))", "filler");
      await this.advance(100, 50);
    }
    ok(this.node(this.leaderId).member.group.options.log.firstIndex() > this.past);
  }

  /**
   * Crashes the node and disables its periodic tick. In the crashed process, the tick would keep looking for
   * files under their old names.
   */
  override crash(id: NodeId): void {
    super.crash(id);
    this.node(id).member.group.tick = () => {};
  }

  async stop(id: NodeId): Promise<void> {
    await this.finish(this.node(id).stop());
    this.member(id).kill();
  }

  files(id: NodeId): string[] {
    return this.member(id).disk.list("db").filter((name) => name.endsWith(".db")).sort();
  }
}
