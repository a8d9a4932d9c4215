import { deepStrictEqual, ok } from "node:assert/strict";
import type { LogIndex, NodeId } from "../../core/base/ids.ts";
import { readNodeIdentity } from "../../core/log/node_identity.ts";
import type { RollbackAnswer, RollbackOptions } from "../../core/service/databases.ts";
import { NodeCluster, type NodeTuning } from "./node_cluster.ts";

/** A `NodeCluster` whose database `main` contains rows 1 and 2. At index `past`, it contained only row 1. */
export class RollbackCluster {
  past: LogIndex = 0;

  constructor(readonly cluster: NodeCluster) {}

  /** Starts the cluster with the first row checkpointed into the `.db` files. */
  static async start(size: number, tuning: NodeTuning = {}): Promise<RollbackCluster> {
    const bench = new RollbackCluster(await NodeCluster.start(size, { retainMs: 20_000, ...tuning }));
    await bench.write("CREATE TABLE t (a)");
    bench.past = await bench.insert(1);
    await bench.checkpoint("main");
    await bench.insert(2);
    return bench;
  }

  get leader(): NodeId {
    return this.cluster.leader?.id ?? 1;
  }

  async write(sql: string, database = "main"): Promise<LogIndex> {
    return (await this.cluster.finish(this.cluster.write(this.leader, sql, { database }))).index;
  }

  insert(value: number, database = "main"): Promise<LogIndex> {
    return this.write(`INSERT INTO t VALUES (${value})`, database);
  }

  async checkpoint(database: string): Promise<void> {
    for (const { id, node } of this.cluster.members) {
      await this.cluster.rows(id, "SELECT 1", { database });
      await this.cluster.finish(node.checkpoint(database, "full", 10_000));
    }
  }

  /**
   * Starts a rollback. By default, it rolls back to `past` and saves the current state in a database named
   * `undone`.
   */
  begin(options: Partial<RollbackOptions> = {}, id = this.leader, name = "main"): Promise<RollbackAnswer> {
    const usual = { target: { index: this.past }, keepAs: "undone", timeoutMs: 10_000 };
    return this.cluster.node(id).rollback(name, { ...usual, ...options });
  }

  rollBack(options: Partial<RollbackOptions> = {}, id = this.leader, name = "main"): Promise<RollbackAnswer> {
    return this.cluster.finish(this.begin(options, id, name));
  }

  /** Returns the rows of each database on one node. */
  async contents(id: NodeId): Promise<Record<string, unknown[]>> {
    const { cluster } = this;
    await cluster.until(() => cluster.node(id).isReady());
    const contents: Record<string, unknown[]> = {};
    for (const { name: database } of await cluster.finish(cluster.node(id).listDatabases())) {
      if (database === "_walraft" || database === "filler") continue;
      contents[database] = (await cluster.rows(id, "SELECT a FROM t ORDER BY a", { database })).flat();
    }
    return contents;
  }

  async expect(contents: Record<string, number[]>): Promise<void> {
    for (const { id } of this.cluster.members) {
      deepStrictEqual(await this.contents(id), contents, `member ${id}`);
    }
  }

  /** Writes enough to overflow a 2 MiB Raft log. */
  async fillLog(): Promise<void> {
    await this.write("CREATE TABLE IF NOT EXISTS t (a)", "filler");
    for (let i = 0; i < 40; i++) {
      await this.write("REPLACE INTO t (rowid, a) VALUES (1, randomblob(100000))", "filler");
      await this.cluster.advance(100, 50);
    }
    ok(this.cluster.node(this.leader).member.group.options.log.firstIndex() > this.past);
  }

  /**
   * Crashes the node and disables its periodic tick. In the crashed process, the tick would keep looking for
   * files under their old names.
   */
  crash(id: NodeId): void {
    this.cluster.crash(id);
    this.cluster.node(id).member.group.tick = () => {};
  }

  async stop(id: NodeId): Promise<void> {
    await this.cluster.finish(this.cluster.node(id).stop());
    this.cluster.member(id).kill();
  }

  files(id: NodeId): string[] {
    return this.cluster.member(id).disk.list("db").filter((name) => name.endsWith(".db")).sort();
  }

  /** Whether the data directory has the marker that makes older versions reject it. */
  isMarked(id: NodeId): boolean {
    return readNodeIdentity(this.cluster.member(id).disk)?.hasNewEntries === true;
  }
}
