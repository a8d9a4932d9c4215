/** A machine that runs `walraft mount --files` and an application that changes files at random. */
import { deepStrictEqual, ok } from "node:assert/strict";
import { sleep } from "../../core/base/async/sleep.ts";
import type { NodeError } from "../../core/base/errors.ts";
import type { DirectoryPorts } from "../../core/mount/directory/ports.ts";
import { ReplicatedDirectory } from "../../core/mount/directory/life_cycle/replicated_directory.ts";
import { isTransient, type Lease } from "../../core/mount/lease.ts";
import { MountedDatabase } from "../../core/mount/mounted_database.ts";
import { RemoteDatabase } from "../../core/mount/remote_database.ts";
import type { Node } from "../../core/node/node.ts";
import { loadEngineModule } from "../../core/sql/wasm/load_engine.ts";
import { GuardedFiles, isRandomExcluded, queriesThrough } from "../support/guarded_files.ts";
import { MemoryDirectory } from "../support/memory_directory.ts";
import { inSqlite, MountedPager, PAGE_BYTES } from "../support/mounted_pager.ts";
import { MemoryTemporaryDisk } from "../support/temporary_disk.ts";
import type { LifeClock } from "./life.ts";
import { Ledger, MountHost } from "./mount_host.ts";

const RECORD = {
  database: "files",
  excludes: ["tmp", "*.log"],
  named: [{ path: "app.db", database: "app" }],
};

/** Every state that one owner's directory has had. */
class History {
  /** The successor must have a state from this index on. */
  promised = 0;
  /** The latest index at which the successor's state occurs, once it has started. */
  inherited = Infinity;
  /** For each row, the state at the start of its commit. */
  readonly rows = new Map<number, number>();

  constructor(readonly states: string[]) {}

  get last() {
    return this.states.length - 1;
  }

  promise(index: number) {
    ok(index <= this.inherited, "A sync or a commit was acknowledged, but the successor has older files");
    this.promised = Math.max(this.promised, index);
  }
}

export class DirectoryLedger extends Ledger {
  #history = new History([""]);

  constructor() {
    super();
    Object.assign(this.counts, { syncs: 0, "power losses": 0, "set aside": 0 });
  }

  count(name: string) {
    (this.counts as Record<string, number>)[name]!++;
  }

  /** Checks a new owner's files against its predecessor's history and its own rows, and starts its history. */
  succeed(state: string, ids: readonly unknown[]) {
    const earlier = this.#history;
    earlier.inherited = earlier.states.lastIndexOf(state);
    if (earlier.inherited < earlier.promised) deepStrictEqual(state, earlier.states[earlier.promised]);
    for (const [id, index] of earlier.rows) {
      ok(!ids.includes(id) || index <= earlier.inherited, `Row ${id} survived without the files before it`);
    }
    return this.#history = new History([state]);
  }
}

export class DirectoryHost extends MountHost {
  declare readonly ledger: DirectoryLedger;
  disk = new MemoryDirectory(this.cluster.clock);

  losePower() {
    this.life.isOver = true;
    this.disk.losePower(this.random);
    this.ledger.count("power losses");
  }

  erase() {
    this.life.isOver = true;
    this.disk = new MemoryDirectory(this.cluster.clock);
  }

  protected override async mount(clock: LifeClock) {
    const directory = new ReplicatedDirectory(
      RECORD,
      { imports: false, hasNamedImport: false },
      this.#ports(clock),
    );
    await directory.prepare();
    const databases = () => ["app", "files"].map((name) => ({ name, mayCreate: directory.isNew }));
    const request = () => ({ databases: databases(), ...directory.request });
    await this.own(clock, request, () => directory.poll(), (lease) => this.#work(directory, lease));
    await directory.close();
  }

  async #work(directory: ReplicatedDirectory, lease: Lease) {
    const { random, ledger, disk } = this;
    const files = new GuardedFiles(disk, await directory.own(lease, () => Promise.resolve()));
    const remote = await RemoteDatabase.open(lease, "app", 64 * PAGE_BYTES);
    remote.barrier = () => directory.flush();
    const pager = await MountedPager.open(new MountedDatabase(remote, new MemoryTemporaryDisk()));
    if (remote.pageCount === 0) await pager.run("CREATE TABLE t (id)");
    lease.check();
    const ids = inSqlite(pager.committed, (copy) => copy.prepare("SELECT id FROM t").all()).result.map((
      { id },
    ) => id);
    const state = () => disk.describe(isRandomExcluded).join("\n");
    ledger.check(ids);
    const history = ledger.succeed(state(), ids);
    ledger.counts.owners++;
    files.onChange = () => history.states.push(state());

    const commit = async () => {
      const id = ledger.outcomes.push("unknown") - 1;
      history.rows.set(id, history.last);
      await pager.run(`INSERT INTO t VALUES (${id})`);
      ledger.acknowledge(id);
      history.promise(history.rows.get(id)!);
    };
    const sync = async () => {
      const index = history.last;
      await files.guard.sync();
      history.promise(index);
      ledger.count("syncs");
    };
    let isStopping = false;
    const thread = async (durably: () => Promise<void>) => {
      try {
        while (!isStopping) {
          await sleep(lease.ports.clock, random.integer(1, 150));
          lease.check();
          for (let i = random.integer(1, 5); i > 0; i--) await files.changeRandomly(random);
          if (random.chance(0.15)) await durably();
          isStopping ||= random.chance(0.004);
        }
      } finally {
        isStopping = true;
      }
    };
    for (const outcome of await Promise.allSettled([thread(commit), thread(sync)])) {
      if (outcome.status === "rejected") throw outcome.reason;
    }
    await sync();
  }

  #ports(clock: LifeClock): DirectoryPorts {
    const { life, disk, random, ledger } = this;
    const call = async <T>(work: (node: Node) => Promise<T>): Promise<T> => {
      while (true) {
        try {
          return await this.call(clock, 4_000, work);
        } catch (error) {
          if (!isTransient(error) && (error as NodeError).code !== "timeout") throw error;
          await sleep(clock, 100);
        }
      }
    };
    // The code of a process that has ended may still run, but must not reach the disk.
    const get = (_: unknown, name: keyof MemoryDirectory) => {
      if (life.isOver) throw new Error("The process has ended");
      const value = disk[name];
      return typeof value === "function" ? value.bind(disk) : value;
    };
    return {
      disk: new Proxy<MemoryDirectory>(disk, { get }),
      queries: queriesThrough(call),
      clock,
      random: random.fork(),
      engine: loadEngineModule(),
      signal: { aborted: false },
      report: (message) => void (/moved local files/.test(message) && ledger.count("set aside")),
      commandTo: (verb) => verb,
    };
  }
}
