/** A machine that runs `walraft mount` and an application, and starts both again whenever they stop. */
import { deepStrictEqual, ok } from "node:assert/strict";
import { sleep } from "../../core/base/async/sleep.ts";
import { NodeError } from "../../core/base/errors.ts";
import { acquireLease, type Lease } from "../../core/mount/lease.ts";
import { MountedDatabase } from "../../core/mount/mounted_database.ts";
import { RemoteDatabase } from "../../core/mount/remote_database.ts";
import type { Node } from "../../core/node/node.ts";
import type { MountRequest, Mounts } from "../../core/service/mounts.ts";
import { inSqlite, MountedPager, PAGE_BYTES } from "../support/mounted_pager.ts";
import type { SeededRandom } from "../support/seeded_random.ts";
import { MemoryTemporaryDisk } from "../support/temporary_disk.ts";
import { LifeClock } from "./life.ts";
import type { SimCluster } from "./sim_cluster.ts";

/** What the applications know about the rows that they inserted. */
export class Ledger {
  readonly outcomes: ("unknown" | "committed" | "failed")[] = [];
  readonly counts = { owners: 0, commits: 0, "lost leases": 0, "lost responses": 0 };

  /** Checks a new owner's rows, which also settle every unknown outcome permanently. */
  check(ids: readonly unknown[]) {
    this.outcomes.forEach((outcome, id) => {
      if (outcome === "unknown") this.outcomes[id] = ids.includes(id) ? "committed" : "failed";
    });
    deepStrictEqual(ids, this.outcomes.flatMap((outcome, id) => outcome === "committed" ? [id] : []));
  }

  acknowledge(id: number) {
    ok(this.outcomes[id] !== "failed", `Row ${id} was acknowledged, but a later owner lacks it`);
    this.outcomes[id] = "committed";
    this.counts.commits++;
  }
}

export class MountHost {
  /** The probabilities that a message is lost, and that a request arrives again much later. */
  lossChance = 0;
  repeatChance = 0;
  life = { isOver: false, isPaused: false };
  violation: unknown;
  #lease: Lease | undefined;

  constructor(
    readonly name: string,
    readonly cluster: SimCluster,
    readonly ledger: Ledger,
    readonly random: SeededRandom,
  ) {}

  /** Whether the mount would serve a read now. */
  get isOwner() {
    return !this.life.isOver && this.#lease !== undefined && isHeld(this.#lease);
  }

  /** Kills the running process, if any, and starts another. */
  restart() {
    this.life.isOver = true;
    this.life = { isOver: false, isPaused: false };
    this.#lease = undefined;
    const clock = new LifeClock(this.cluster.clock, this.life, () => 0, this.random.integer(96, 104) / 100);
    const { life } = this;
    sleep(clock, this.random.integer(1, 1_000)).then(() => this.mount(clock)).then(
      () => life.isOver || this.restart(),
      (error) => this.violation ??= life.isOver && error.name !== "AssertionError" ? undefined : error,
    );
  }

  /** Runs one mount process until it exits. */
  protected async mount(clock: LifeClock) {
    const directory = { database: "app", excludes: [], named: [] };
    const request = () => ({ databases: [{ name: "app", mayCreate: true }], directory });
    await this.own(clock, request, () => {}, (lease) => this.#work(lease));
  }

  /** Waits for the lease, and runs `work`, which may fail only if the lease has ended. */
  protected async own(
    clock: LifeClock,
    fields: () => Omit<MountRequest, "key" | "holder">,
    onWait: () => void,
    work: (lease: Lease) => Promise<void>,
  ) {
    const key = `${this.name}-${this.random.word()}`;
    const request = () => ({ key, holder: this.name, ...fields() });
    const options = { request, onWait, timeoutMs: Infinity, signal: { aborted: false } };
    const lease = (await acquireLease({ cluster: this.#link(clock), clock }, options))!;
    this.#lease = lease;
    try {
      await work(lease);
    } catch (error) {
      if (isHeld(lease) || (error as Error).name === "AssertionError") throw error;
      // A mount ends its own lease when it finds a bug.
      const reason = await lease.ended;
      if (/so the mount stops$/.test(reason.message)) throw reason;
      this.ledger.counts["lost leases"]++;
    }
    await lease.release();
  }

  async #work(lease: Lease) {
    const { random, ledger } = this;
    const remote = await RemoteDatabase.open(lease, "app", random.pick([8, 4_096]) * PAGE_BYTES);
    const database = new MountedDatabase(remote, new MemoryTemporaryDisk());
    const pager = await MountedPager.open(database);
    if (database.size === 0) await pager.run("PRAGMA auto_vacuum = full; CREATE TABLE t (id, pad)");
    lease.check();
    ledger.check(
      inSqlite(pager.committed, (copy) => copy.prepare("SELECT id FROM t").all()).result.map(({ id }) => id),
    );
    ledger.counts.owners++;
    if (random.chance(0.4)) await pager.run("PRAGMA journal_mode = wal");
    while (!random.chance(0.02)) {
      await sleep(lease.ports.clock, random.integer(1, 600));
      lease.check();
      const id = ledger.outcomes.push("unknown") - 1;
      const bytes = random.chance(0.02) ? 1_200_000 : random.integer(0, 5_000);
      await pager.run(
        `UPDATE t SET pad = NULL WHERE id < ${id - 2}; INSERT INTO t VALUES (${id}, printf('%.${bytes}c', '${
          id % 10
        }'))`,
      );
      ledger.acknowledge(id);
      if (random.chance(0.2)) await pager.checkpoint();
      const at = random.integer(0, database.size - 1);
      deepStrictEqual(await database.read(at, 20_000), pager.written.slice(at, at + 20_000));
    }
  }

  /** Sends a call to a random node, over a network that loses, delays and repeats messages. */
  protected call<T>(clock: LifeClock, timeoutMs: number, work: (node: Node) => Promise<T>): Promise<T> {
    const { random, cluster } = this;
    return new Promise((resolve, reject) => {
      const cancel = clock.after(timeoutMs, () => reject(new NodeError("commit_unknown", "no response")));
      const respond = (settle: (outcome: T) => void) => (outcome: T) => {
        if (random.chance(this.lossChance)) return void this.ledger.counts["lost responses"]++;
        cancel();
        clock.after(1, () => settle(outcome));
      };
      const deliver = async () => {
        const { node } = random.pick(cluster.machines);
        if (node === undefined) throw new NodeError("no_leader", "connection refused");
        return await work(node);
      };
      if (random.chance(this.repeatChance)) {
        cluster.clock.after(random.integer(1, 12_000), () => deliver().catch(() => {}));
      }
      if (!random.chance(this.lossChance)) deliver().then(respond(resolve), respond(reject));
    });
  }

  #link(clock: LifeClock): Mounts {
    const call = (method: keyof Mounts) => (...args: unknown[]) => {
      const timeoutMs = args.findLast((value) => typeof value === "number")!;
      return this.call(clock, timeoutMs, (node) => Reflect.apply(node[method], node, structuredClone(args)));
    };
    return new Proxy({} as Mounts, { get: (_, method) => call(method as keyof Mounts) });
  }
}

function isHeld(lease: Lease) {
  try {
    lease.check();
    return true;
  } catch {
    return false;
  }
}
