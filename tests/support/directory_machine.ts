/** Machines that run the logic of `walraft mount --files` in memory, against a node in the same thread. */
import { sleep } from "../../core/base/async/sleep.ts";
import { mountOptionsText } from "../../core/base/mounts/mount_options_text.ts";
import { DirectoryState } from "../../core/mount/directory/life_cycle/directory_state.ts";
import {
  setAsideLocalChanges,
  uploadLocalChanges,
} from "../../core/mount/directory/commands/local_changes.ts";
import { replaceFiles } from "../../core/mount/directory/commands/replacement.ts";
import type { DirectoryPorts } from "../../core/mount/directory/ports.ts";
import { ReplicatedDirectory } from "../../core/mount/directory/life_cycle/replicated_directory.ts";
import { acquireLease, type Lease } from "../../core/mount/lease.ts";
import type { MountRecord } from "../../core/service/mounts.ts";
import { loadEngineModule } from "../../core/sql/wasm/load_engine.ts";
import { LifeClock } from "../sim/life.ts";
import { ClientCluster } from "./client_cluster.ts";
import { GuardedFiles, queriesThrough } from "./guarded_files.ts";
import { MemoryDirectory } from "./memory_directory.ts";
import { SeededRandom } from "./seeded_random.ts";

export const FILES_RECORD: MountRecord = { database: "files", excludes: ["tmp", "*.log"], named: [] };

/** Runs a test while the cluster's clock advances. */
export function withMachines(
  test: (a: DirectoryMachine, b: DirectoryMachine, fixture: ClientCluster) => Promise<void>,
) {
  return ClientCluster.with(1, "CREATE TABLE t (x)", async (fixture) => {
    const [a, b] = [1, 2].map((seed) => new DirectoryMachine(fixture, seed));
    try {
      await test(a!, b!, fixture);
    } finally {
      for (const machine of [a!, b!]) machine.life.isOver = true;
    }
  });
}

export class DirectoryMachine {
  readonly disk: MemoryDirectory;
  /** Changes the directory without the mount. */
  readonly unmounted: GuardedFiles;
  readonly random: SeededRandom;
  record = FILES_RECORD;
  log = "";
  /** The number of content bytes that were downloaded. */
  downloaded = 0;
  /** Runs before each query. */
  beforeQuery = (_sql: string): unknown => undefined;
  /** Runs after each query, and may change its rows. */
  afterQuery = (_sql: string, rows: object[], _values: readonly unknown[]) => rows;
  importNamed = () => Promise.resolve();
  life = { isOver: false, isPaused: false };
  signal = { aborted: false };
  directory!: ReplicatedDirectory;
  lease: Lease | undefined;

  constructor(readonly fixture: ClientCluster, seed: number) {
    this.random = new SeededRandom(seed);
    this.disk = new MemoryDirectory(fixture.cluster.network.clock);
    this.unmounted = new GuardedFiles(this.disk);
  }

  /** The contents of the files that were set aside, by their former paths. */
  get kept() {
    const paths = this.disk.paths.filter((path) => /^\.walraft\/set-aside\/.*\//.test(path));
    const files = paths.filter((path) => this.disk.status(path)!.mode >> 15 === 1);
    return Object.fromEntries(
      files.map((path) => [path.split("/").slice(3).join("/"), this.disk.text(path)]),
    );
  }

  /** Makes the cluster's journals look as if a release before 0.13 had written them. */
  hideJournalMarks() {
    this.afterQuery = (_, rows) => rows.map((row) => "target" in row ? { ...row, target: "" } : row);
  }

  sleep(delayMs: number) {
    return sleep(this.fixture.cluster.network.clock, delayMs);
  }

  /** Starts a mount, as far as its wait for the lease. */
  async prepare(options: { imports?: boolean; hasNamedImport?: boolean } = {}) {
    this.directory = new ReplicatedDirectory(this.record, {
      imports: false,
      hasNamedImport: false,
      ...options,
    }, this.#newPorts());
    await this.directory.prepare();
  }

  /** Runs a standby's next pass. */
  async follow() {
    await this.sleep(1_100);
    this.directory.poll();
    await this.sleep(300);
  }

  async own() {
    try {
      return new GuardedFiles(
        this.disk,
        await this.directory.own(await this.#acquire(false), this.importNamed),
      );
    } catch (error) {
      await this.lease?.release();
      throw error;
    }
  }

  async mount(options: Parameters<DirectoryMachine["prepare"]>[0] = {}) {
    await this.prepare(options);
    return await this.own();
  }

  async stop() {
    await Promise.resolve(this.directory.flush()).catch(() => {});
    await this.lease?.release();
    await this.directory.close();
  }

  /** Ends the process. Its lease ends too, which saves the wait. */
  async crash() {
    this.life.isOver = true;
    await this.lease?.release();
  }

  async upload(mayDelete = false, hasOwnOptions = true) {
    const state = new DirectoryState(this.record, this.#newPorts());
    try {
      return await uploadLocalChanges(state, await this.#acquire(true), {
        mayDelete,
        hasOwnOptions,
        importNamed: this.importNamed,
      });
    } finally {
      await this.lease?.release();
    }
  }

  async replace() {
    const state = new DirectoryState(this.record, this.#newPorts());
    try {
      return await replaceFiles(state, await this.#acquire(false), {
        urls: "URL",
        hasNamed: false,
        branch: (database, name) => this.fixture.client.database(database).branch(name),
        replaceNamed: this.importNamed,
      });
    } finally {
      await this.lease?.release();
    }
  }

  setAside() {
    return setAsideLocalChanges(new DirectoryState(this.record, this.#newPorts()));
  }

  async #acquire(changesRecord: boolean) {
    const { record, random, signal } = this;
    const databases = [record, ...record.named].map(({ database }) => ({ name: database, mayCreate: true }));
    const request = { key: `${random.word()}`, holder: "test", databases, directory: record, changesRecord };
    const ports = { cluster: this.fixture.cluster.node(1), clock: this.#clock };
    return this.lease =
      (await acquireLease(ports, { request: () => request, onWait() {}, timeoutMs: 5_000, signal }))!;
  }

  get #clock() {
    return new LifeClock(this.fixture.cluster.network.clock, this.life, () => 0, 1);
  }

  #newPorts(): DirectoryPorts {
    this.life.isOver = true;
    this.life = { isOver: false, isPaused: false };
    this.signal = { aborted: false };
    this.lease = undefined;
    this.log = "";
    const { pageCountOf, query } = queriesThrough((work) => work(this.fixture.cluster.node(1)));
    const counted: typeof query = async (database, sql, values) => {
      await this.beforeQuery(sql);
      const rows = await query(database, sql, values) as { data?: Uint8Array }[];
      for (const { data } of rows) this.downloaded += data?.length ?? 0;
      return this.afterQuery(sql, rows, values);
    };
    return {
      disk: this.disk,
      queries: { pageCountOf, query: counted },
      clock: this.#clock,
      random: this.random.fork(),
      engine: loadEngineModule(),
      signal: this.signal,
      report: (message) => this.log += `${message}\n`,
      commandTo: (verb, options) => `walraft files ${verb}${options ? ` ${mountOptionsText(options)}` : ""}`,
    };
  }
}
