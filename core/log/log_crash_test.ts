/**
 * Runs random workloads with a power failure at every disk operation. Acknowledged entries must survive,
 * truncated entries must not return, and a crash must never be reported as corruption (promises 1 and 6).
 */
import assert from "node:assert/strict";
import { SeededRandom } from "../../tests/support/seeded_random.ts";
import { SimCrash, SimDisk } from "../../tests/support/sim_disk.ts";
import type { LogIndex, Term } from "../base/ids.ts";
import { assertDefined } from "../base/assert.ts";
import { NodeError } from "../base/errors.ts";
import { type Entry, EntryType } from "../raft/message.ts";
import { Log } from "./log.ts";
import { chainHash } from "./record.ts";
import type { LogBase } from "./segment_header.ts";
import { sized } from "../../tests/support/rotation.ts";

const CLUSTER_ID = "0123456789abcdef0123456789abcdef";

type Version = readonly Entry[];

/** A model of the states that the log may have after a crash. */
class LogModel {
  /**
   * Every state since the last completed sync, oldest first. The recovered log must be a prefix of one of
   * them.
   */
  #versions: Version[] = [[]];
  /**
   * If an append truncates the log and then fails, a crash can still restore older versions of the log. The
   * model discards those versions only after a sync that began with at least this many items in `#versions`.
   */
  #forgetFrom = 0;
  /** The highest acknowledged index that has not been truncated since. */
  durableIndex: LogIndex = 0;
  /** Entries before this index may have been removed. */
  removedBefore: LogIndex = 1;
  term: Term = 1;

  /** The snapshot recorded in `raft/state`, or undefined in runs without snapshots. */
  base: LogBase | undefined;

  constructor(hasSnapshots: boolean) {
    if (hasSnapshots) this.base = { index: 0, term: 0, hash: 0 };
  }

  get current(): Version {
    return this.#versions.at(-1) as Version;
  }

  get versionCount(): number {
    return this.#versions.length;
  }

  append(entries: readonly Entry[]): void {
    const first = (entries[0] as Entry).index;
    this.durableIndex = Math.min(this.durableIndex, first - 1);
    this.#versions.push([...this.current.slice(0, first - 1), ...entries]);
  }

  /** Records an installed snapshot. From now on, the log never ends before that snapshot. */
  restart(base: LogBase): void {
    this.base = base;
    const entry = { ...base, type: EntryType.empty, data: new Uint8Array(0) };
    this.#versions = [Array.from({ length: base.index }, () => entry)];
    this.#forgetFrom = 0;
    this.durableIndex = base.index;
    this.removedBefore = base.index + 1;
  }

  appended(): void {
    if (this.#forgetFrom === Infinity) this.#forgetFrom = this.versionCount;
  }

  /** Reverts the last append, but keeps its truncation. */
  appendFailed(first: LogIndex): void {
    // Start a new term, because append() forbids replacing failed entries within the same term.
    this.term++;
    const before = this.#versions.at(-2) as Version;
    if (first <= before.length) this.#forgetFrom = Infinity;
    this.#versions.push(this.current.slice(0, first - 1));
  }

  /** @param begun number of versions when the sync began */
  synced(begun: number): void {
    const version = this.#versions[begun - 1] as Version;
    let durable = version.length;
    for (const later of this.#versions.slice(begun)) {
      durable = Math.min(durable, commonLength(version, later));
    }
    if (begun >= this.#forgetFrom) {
      this.#versions = this.#versions.slice(begun - 1);
      this.#forgetFrom = 0;
    }
    this.durableIndex = Math.max(this.durableIndex, durable);
  }

  /** Checks the recovered log and makes it the model's current state. */
  recovered(log: Log): void {
    const first = log.firstIndex();
    const entries = log.lastIndex() < first
      ? []
      : log.entries(first, log.lastIndex(), Number.MAX_SAFE_INTEGER);
    assert.ok(
      first <= this.removedBefore,
      `entries before ${first} are gone, but only those before ${this.removedBefore} were removed`,
    );
    assert.ok(
      log.lastIndex() >= this.durableIndex,
      `log ends at ${log.lastIndex()}, entries up to ${this.durableIndex} were acknowledged`,
    );
    const version = this.#versions.find((version) => isPart(version, first, entries));
    assert.ok(
      version !== undefined,
      `entries ${first} to ${log.lastIndex()} match no earlier state of the log`,
    );
    this.#versions = [version.slice(0, log.lastIndex())];
    this.durableIndex = log.lastIndex();
    this.#forgetFrom = 0;
    this.term++;
  }
}

function commonLength(a: Version, b: Version): number {
  let length = 0;
  while (length < a.length && length < b.length && a[length]?.hash === b[length]?.hash) length++;
  return length;
}

function isPart(version: Version, first: LogIndex, entries: readonly Entry[]): boolean {
  if (version.length < first - 1 + entries.length) return false;
  return entries.every((entry, i) => {
    const expected = version[first - 1 + i] as Entry;
    return entry.index === expected.index && entry.term === expected.term && entry.hash === expected.hash &&
      entry.type === expected.type && sameBytes(entry.data, expected.data);
  });
}

function sameBytes(a: Uint8Array, b: Uint8Array): boolean {
  return a.length === b.length && a.every((byte, i) => byte === b[i]);
}

function drawEntries(model: LogModel, random: SeededRandom): Entry[] {
  const { current } = model;
  const truncate = random.chance(0.2);
  const lowest = Math.max(model.removedBefore, current.length - 12, 1);
  const first = truncate
    ? random.integer(Math.min(lowest, current.length + 1), current.length + 1)
    : current.length + 1;
  if (first <= current.length || random.chance(0.05)) model.term++;
  let hash = current[first - 2]?.hash ?? 0;
  return Array.from({ length: random.integer(1, 5) }, (_, i) => {
    const index = first + i;
    const type = random.chance(0.1) ? EntryType.empty : EntryType.data;
    const data = type === EntryType.empty ? new Uint8Array(0) : random.bytes(random.integer(1, 700));
    hash = chainHash(hash, model.term, index, type, data);
    return { index, term: model.term, type, hash, data };
  });
}

interface Sizes {
  readonly segmentBytesMax: number;
  readonly fillAheadBytes: number;
}

interface Work {
  readonly disk: SimDisk;
  readonly random: SeededRandom;
  readonly model: LogModel;
  readonly sizes: Sizes;
  log: Log;
}

async function open(disk: SimDisk, model: LogModel, sizes: Sizes): Promise<Log> {
  const heard: LogIndex[] = [];
  const { log, restarted } = await Log.open(disk, {
    clusterId: CLUSTER_ID,
    ...sizes,
    cacheBytesMax: 2_000,
    ...(model.base === undefined ? {} : { base: model.base }),
    onEntry: (entry) => heard.push(entry.index),
  });
  model.recovered(log);
  if (restarted) return log;
  assert.deepEqual(
    heard,
    Array.from({ length: log.lastIndex() - log.firstIndex() + 1 }, (_, i) => log.firstIndex() + i),
  );
  return log;
}

/** Performs one random step. Throws SimCrash on a power failure. */
async function step(work: Work): Promise<void> {
  const { disk, random, model, log } = work;
  const draw = random.next();
  if (draw < 0.55) append(work);
  else if (draw < 0.85) {
    const begun = model.versionCount;
    const sync = log.sync();
    // Avoid an unhandled rejection if the append below crashes.
    sync.catch(() => {});
    // A sync does not cover entries that are appended while it runs.
    if (random.chance(0.3)) append(work);
    await sync;
    model.synced(begun);
    if (random.chance(0.3)) await log.noteEnd();
  } else if (draw < 0.9 && log.syncedIndex > log.firstIndex()) {
    model.removedBefore = Math.max(
      model.removedBefore,
      random.integer(log.firstIndex() + 1, log.syncedIndex),
    );
    if (model.base !== undefined) {
      model.base = assertDefined(model.current[model.removedBefore - 2], "entry before");
    }
    await log.removeBefore(model.removedBefore, model.base !== undefined);
  } else if (draw < 0.915 && model.base !== undefined) {
    model.term++;
    const index = Math.max(model.removedBefore, model.current.length + random.integer(-2, 5));
    const base = { index, term: model.term, hash: random.word() };
    model.restart(base);
    log.restart(base);
  } else if (draw < 0.94) {
    // The sync fails and the process restarts, but the OS keeps running.
    disk.failNextSyncs(1);
    const failed = await log.sync().then(() => false, () => true);
    disk.failNextSyncs(0);
    if (disk.isDown) throw new SimCrash("The power failed in a sync");
    if (failed) work.log = await open(disk, model, work.sizes);
  } else if (draw < 0.95) {
    // The sync reports a full disk, and the log remains usable.
    disk.failNextSyncs(random.integer(1, 3), "full");
    await log.sync().catch((error) => {
      if (!(error instanceof NodeError && error.code === "disk_full")) throw error;
    });
    disk.failNextSyncs(0);
  } else if (draw < 0.957) {
    log.beginFile();
  } else if (draw < 0.967) {
    disk.capacityBytes = disk.usedBytes + random.integer(0, 1_000);
    append(work);
    disk.capacityBytes = Infinity;
  } else {
    await log.close();
    work.log = await open(disk, model, work.sizes);
  }
}

function append({ log, random, model }: Work): void {
  const entries = drawEntries(model, random);
  model.append(entries);
  try {
    log.append(entries, Math.max(0, model.durableIndex));
    model.appended();
  } catch (error) {
    if (!(error instanceof NodeError && error.code === "disk_full")) throw error;
    model.appendFailed((entries[0] as Entry).index);
  }
  assert.equal(log.lastIndex(), model.current.length);
}

/** Runs until the power fails or all steps are done, and returns the number of disk operations. */
async function run(seed: number, crashAt: number | undefined, lives: number): Promise<number> {
  const random = new SeededRandom(seed);
  const disk = new SimDisk({ seed: seed * 7919 + (crashAt ?? 0), unitBytes: random.pick([512, 4096]) });
  const sizes = {
    segmentBytesMax: random.integer(500, 4_000),
    fillAheadBytes: random.pick([0, 1_024, 1024 * 1024]),
  };
  const model = new LogModel(random.chance(0.5));
  for (let life = 0; life < lives; life++) {
    const fatal = life === 0 ? crashAt : disk.operationCount + random.integer(1, 60);
    disk.crashAtOperation(fatal);
    try {
      const work: Work = {
        disk,
        random,
        model,
        sizes,
        log: await open(disk, model, sizes),
      };
      for (let i = 0; i < 30; i++) await step(work);
    } catch (error) {
      if (!disk.isDown) throw error;
    }
    disk.capacityBytes = Infinity;
    disk.failNextSyncs(0);
    if (fatal !== undefined) disk.crash();
  }
  const operations = disk.operationCount;
  disk.crash();
  await open(disk, model, sizes);
  return operations;
}

async function runNamed(seed: number, crashAt: number | undefined, lives: number): Promise<number> {
  try {
    return await run(seed, crashAt, lives);
  } catch (error) {
    throw new Error(`run(${seed}, ${crashAt}, ${lives}) failed`, { cause: error });
  }
}

Deno.test("Log keeps its guarantees through a power failure at every operation", async () => {
  for (let seed = 1; seed <= sized(1, 5); seed++) {
    const operations = await runNamed(seed, undefined, 1);
    for (let crashAt = 1; crashAt <= operations; crashAt++) await runNamed(seed, crashAt, 1);
  }
});

/**
 * Runs that exposed real or injected bugs. Those bugs brought back truncated segments, lost the first
 * segment, or mishandled a failed truncation.
 */
const REGRESSIONS = [
  [2073, 44],
  [2312, 3],
  [2628, 39],
  [3894, 45],
  [4736, 47],
  [6485, 46],
  [7973, 64],
  [8277, 18],
  [10967, 48],
] as const;

Deno.test("Log passes its regression seeds", async () => {
  for (const [seed, crashAt] of REGRESSIONS) await runNamed(seed, crashAt, 12);
});

Deno.test("Log keeps its guarantees through repeated power failures", async () => {
  for (let seed = 1000; seed < 1000 + sized(20, 80); seed++) await runNamed(seed, 40, 10);
});
