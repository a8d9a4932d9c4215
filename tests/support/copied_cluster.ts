/** In-process clusters that share one archive and whose data directories can be copied. */
import type { Site } from "../../core/archive/history/site.ts";
import type { NodeId } from "../../core/base/ids.ts";
import type { AsOf } from "../../core/service/sql.ts";
import { ArchivingCluster, DisturbedStore } from "./archiving_cluster.ts";
import { type Member, newShell, NodeCluster, type NodeTuning } from "./node_cluster.ts";

/** Each node runs on its own host, so no node can detect whether another node is running. */
export class CopiedCluster extends ArchivingCluster {
  readonly #name: string;
  /** The nodes that report their site without a host identity, as version 0.4.0 did. */
  readonly anonymous = new Set<NodeId>();

  constructor(name: string, store: DisturbedStore, tuning: NodeTuning, seed: number) {
    super({ store }, tuning);
    this.#name = name;
    this.cluster = new NodeCluster(seed, this.tuning);
    this.cluster.tuningOf = (id) => ({
      archive: { ...this.tuning.archive!, sites: { own: () => this.#siteOf(id), isInUse: () => undefined } },
    });
  }

  static async original(size: number, tuning: NodeTuning = {}): Promise<CopiedCluster> {
    const original = new CopiedCluster("original", new DisturbedStore(), tuning, 1);
    for (let id = 1; id <= size; id++) await original.cluster.add(id);
    await original.settle();
    return original;
  }

  #siteOf(id: NodeId): Site {
    const name = `${this.#name}-${id}`;
    const host = this.anonymous.has(id) ? "" : name;
    return { host, boot: host, device: "1", directory: name, path: "/data", mounts: "" };
  }

  /** Copies every data directory as it is now. The copy is not running. */
  copy(name = "copy"): CopiedCluster {
    const copy = new CopiedCluster(name, this.store, this.tuning, 2);
    for (const { id, disk } of this.cluster.members) {
      copy.cluster.members.push(newShell(id, disk.clone(id)) as Member);
    }
    copy.syncClock(this);
    return copy;
  }

  /**
   * Advances this cluster's wall clock to match the clock of `other`. Each cluster's clock advances only
   * while a test waits on that cluster, so the two clocks drift apart.
   */
  syncClock(other: ArchivingCluster): void {
    this.cluster.network.clock.stepWall(Math.max(0, other.wallMs - this.wallMs));
  }

  async start(): Promise<void> {
    for (const { id } of this.cluster.members) await this.cluster.boot(id);
    await this.until(() => this.cluster.leader?.node.isReady() === true);
  }

  /** Stops all nodes gracefully. */
  async stop(): Promise<void> {
    await this.cluster.close();
    this.kill();
  }

  kill(): void {
    for (const { id } of this.cluster.members) this.cluster.crash(id);
  }

  /** Advances both clusters in alternating steps. */
  async runWith(other: ArchivingCluster, milliseconds: number): Promise<void> {
    for (let passed = 0; passed < milliseconds; passed += 250) {
      await this.wait(250);
      await other.wait(250);
    }
  }

  async takeArchive(id: NodeId = this.leader.nodeId): Promise<void> {
    await this.cluster.finish(this.cluster.node(id).takeOverArchive(undefined));
  }

  /** Returns the names in table `t` at a point in time that the Raft log no longer covers. */
  async namesAsOf(asOf: AsOf, database = "main", id: NodeId = this.leader.nodeId): Promise<unknown[]> {
    const options = { from: database, asOf, replace: true, timeoutMs: 10_000 };
    const { shows } = await this.cluster.finish(this.cluster.node(id).restoreAsOf("past", options));
    if (shows.source !== "archive") throw new Error("The state was read from the Raft log");
    return (await this.cluster.rows(id, "SELECT name FROM t WHERE length(name) < 100", { database: "past" }))
      .flat();
  }

  /** Returns the names of the stored objects. Progress notes are included only if `withProgress` is true. */
  objectNames(withProgress = false): string[] {
    return [...this.store.objects.keys()].filter((name) => withProgress || !name.includes("/progress/"))
      .sort();
  }
}
