import { deepStrictEqual, ok, rejects, strictEqual } from "node:assert/strict";
import { ManualClock } from "../../tests/support/manual_clock.ts";
import { SeededRandom } from "../../tests/support/seeded_random.ts";
import { SimDisk } from "../../tests/support/sim_disk.ts";
import { HardStateFile } from "../log/hard_state.ts";
import { Log } from "../log/log.ts";
import { chainHash } from "../log/record.ts";
import { encodeCreate, encodePages } from "../pages/entry_body.ts";
import { PageStore } from "../pages/page_store.ts";
import { encodeMembership, type Membership } from "../raft/membership.ts";
import { type Entry, EntryType, type Message } from "../raft/message.ts";
import { Raft } from "../raft/raft.ts";
import { DiskReserve } from "./disk_reserve.ts";
import { Driver } from "./driver.ts";

const MEMBERSHIP: Membership = {
  voters: [1, 2, 3],
  votersOutgoing: [],
  learners: [],
  standBys: [],
  spares: [],
  members: [1, 2, 3].map((id) => ({
    id,
    raftAddress: `127.0.0.1:700${id}`,
    httpAddress: `127.0.0.1:800${id}`,
  })),
  nextNodeId: 4,
};
const LEADER = 1;
const SELF = 2;

/** Node 2 with a real Raft core, log and files. The test controls when each sync completes. */
class Bench {
  readonly sent: Message[] = [];
  readonly reported: string[] = [];
  /** The synced and published indexes at the end of each sync. */
  readonly synced: number[][] = [];
  readonly fatal: Error[] = [];
  readonly store = new PageStore();
  onPublished: () => void = () => {};
  readonly driver: Driver;
  readonly clock = new ManualClock();
  readonly reserve: DiskReserve;

  constructor(readonly disk: SimDisk, readonly log: Log, hardState: HardStateFile, voters: number[]) {
    this.reserve = new DiskReserve({
      disk,
      clock: this.clock,
      events: { event: () => {} },
      bytes: 1_000,
      log: { endPosition: 0 },
      checkpointNeed: () => 0,
    });
    const raft = new Raft({
      id: SELF,
      electionTicks: 10,
      heartbeatTicks: 1,
      appendBytesMax: 1_000_000,
      appendsInFlightMax: 8,
      appendBytesInFlightMax: 1_000_000,
      uncommittedBytesMax: 1_000_000,
      chainHash,
    }, {
      hardState: hardState.value,
      log,
      membership: { ...MEMBERSHIP, voters },
      commitIndex: 0,
      random: () => 0.5,
    });
    this.driver = new Driver({
      raft,
      log,
      hardState,
      store: this.store,
      transport: { send: (message) => void this.sent.push(message) },
      events: { event: () => {} },
      reserve: this.reserve,
      listener: {
        onAppended: () => {},
        onSynced: (index) => this.synced.push([index, this.store.publishedIndex]),
        onPublished: (index) => {
          this.reported.push(`published ${index}`);
          this.onPublished();
        },
        onReadState: () => {},
        onCommitNotice: () => {},
        onRole: (role, term) => this.reported.push(`${role} in term ${term}`),
        onMembership: () => {},
        onFork: () => void this.driver.stop(),
        onSnapshot: () => {},
        onFatal: (error) => this.fatal.push(error),
      },
    });
  }

  static async open(voters = [1, 2, 3], capacityBytes = Infinity): Promise<Bench> {
    const disk = new SimDisk({ seed: 1, syncMode: "manual", capacityBytes });
    const opening = (async () => {
      const hardState = await HardStateFile.open(disk);
      const base = { index: 0, term: 0, hash: 0 };
      const { log } = await Log.open(disk, { clusterId: "0".repeat(32), base, fillAheadBytes: 0 });
      return new Bench(disk, log, hardState, voters);
    })();
    let opened: Bench | undefined;
    opening.then((bench) => (opened = bench));
    while (opened === undefined) {
      disk.completeAllSyncs();
      await turn();
    }
    return opened;
  }

  /** Completes all pending disk operations. */
  async syncAll(): Promise<void> {
    for (let i = 0; i < 20; i++) {
      this.disk.completeAllSyncs();
      await turn();
    }
  }

  sentKinds(): string[] {
    return this.sent.splice(0).map(({ kind }) => kind);
  }

  async step(message: Message): Promise<void> {
    this.driver.step(message);
    await turn();
  }
}

async function turn(): Promise<void> {
  for (let i = 0; i < 10; i++) await Promise.resolve();
}

function entry(name: string, before: { index: number; hash: number }, term: number): Entry {
  const data = encodeCreate({ name, staged: false, pageSize: 512, wallMs: 0 });
  return entryOf(EntryType.data, data, before, term);
}

function entryOf(
  type: EntryType,
  data: Uint8Array,
  before: Pick<Entry, "index" | "hash">,
  term: number,
): Entry {
  const index = before.index + 1;
  return { index, term, type, data, hash: chainHash(before.hash, term, index, type, data) };
}

function append(entries: readonly Entry[], commitIndex: number, term: number): Message {
  const first = entries[0] as Entry;
  return {
    kind: "append",
    from: LEADER,
    to: SELF,
    term,
    previousIndex: first.index - 1,
    previousTerm: 0,
    previousHash: 0,
    entries,
    commitIndex,
  };
}

Deno.test("Driver acknowledges and publishes entries only after they are synced (promise 1)", async () => {
  const bench = await Bench.open();
  const first = entry("a", { index: 0, hash: 0 }, 1);
  await bench.step(append([first], 1, 1));
  strictEqual(bench.log.lastIndex(), 1);
  deepStrictEqual([bench.sentKinds(), bench.store.publishedIndex], [[], 0]);
  await bench.syncAll();
  deepStrictEqual([bench.sentKinds(), bench.store.publishedIndex], [["append_reply"], 1]);
  strictEqual(bench.log.syncedIndex, 1);
  const heard = bench.synced.find(([index]) => index === 1);
  deepStrictEqual(heard, [1, 0], "the listener is notified of the sync before the commit");
});

Deno.test("Driver sends a vote only after it is durable (promise 1)", async () => {
  const bench = await Bench.open();
  for (let i = 0; i < 25; i++) bench.driver.tick();
  await turn();
  bench.sentKinds();
  await bench.step({
    kind: "vote",
    from: 3,
    to: SELF,
    term: 7,
    preVote: false,
    transfer: false,
    lastIndex: 0,
    lastTerm: 0,
  });
  ok(!bench.sentKinds().includes("vote_reply"));
  await bench.syncAll();
  ok(bench.sentKinds().includes("vote_reply"));
  strictEqual(bench.driver.term, 7);
});

Deno.test("Driver shares one sync among entries of the same turn, and the next among those that arrive during it", async () => {
  const bench = await Bench.open([2]);
  bench.driver.raft.campaign();
  bench.driver.run();
  await bench.syncAll();
  strictEqual(bench.driver.role, "leader");
  const synced = bench.log.syncCount;
  for (const name of ["a", "b", "c"]) {
    bench.driver.raft.propose(encodeCreate({ name, staged: false, pageSize: 512, wallMs: 0 }));
    bench.driver.schedule();
  }
  await turn();
  for (const name of ["d", "e"]) {
    bench.driver.raft.propose(encodeCreate({ name, staged: false, pageSize: 512, wallMs: 0 }));
    bench.driver.schedule();
    await turn();
  }
  await bench.syncAll();
  deepStrictEqual(
    [bench.store.list().map(({ name }) => name).join(""), bench.log.syncCount - synced],
    ["abcde", 2],
  );
});

Deno.test("Driver treats a failed sync as fatal and sends nothing afterward (promise 1)", async () => {
  const bench = await Bench.open();
  await bench.step(append([entry("a", { index: 0, hash: 0 }, 1)], 1, 1));
  while (bench.fatal.length === 0) {
    if (!bench.disk.failSync("log") && !bench.disk.failSync()) bench.disk.completeAllSyncs();
    await turn();
  }
  await bench.syncAll();
  deepStrictEqual([bench.sentKinds(), bench.store.publishedIndex, bench.fatal.length], [[], 0, 1]);
  await bench.step(append([entry("b", { index: 0, hash: 0 }, 1)], 1, 1));
  deepStrictEqual(bench.sentKinds(), []);
});

Deno.test("Driver.run() reports a failed output as fatal instead of throwing", async () => {
  const bench = await Bench.open([2]);
  bench.driver.raft.campaign();
  bench.driver.run();
  await bench.syncAll();
  bench.disk.onOperation = () => {
    throw new Error("Input/output error");
  };
  bench.driver.raft.propose(new SeededRandom(1).bytes(100_000));
  bench.driver.run();
  strictEqual(bench.fatal.length, 1);
  bench.disk.onOperation = undefined;
  bench.driver.raft.propose(new Uint8Array(10));
  bench.driver.run();
  await bench.syncAll();
  deepStrictEqual([bench.fatal.length, bench.log.lastIndex()], [1, 1]);
});

Deno.test("Driver sends nothing while the disk is full and appends the stalled entries once there is space", async () => {
  const bench = await Bench.open();
  bench.disk.capacityBytes = 0;
  const first = entry("a", { index: 0, hash: 0 }, 1);
  await bench.step(append([first], 1, 1));
  bench.driver.tick();
  await bench.syncAll();
  deepStrictEqual([bench.sentKinds(), bench.fatal, bench.driver.rejectsWrites], [[], [], true]);
  bench.disk.capacityBytes = Infinity;
  bench.clock.advance(2_000);
  bench.reserve.tick();
  bench.driver.tick();
  await bench.syncAll();
  deepStrictEqual(
    [bench.sentKinds(), bench.log.syncedIndex, bench.driver.rejectsWrites],
    [["append_reply"], 1, false],
  );
});

Deno.test("Driver reports roles and commits in order when a listener re-enters it from onPublished", async () => {
  const bench = await Bench.open([2]);
  bench.onPublished = () => {
    if (bench.reported.length > 6) return;
    bench.driver.raft.propose(
      encodeCreate({ name: `n${bench.reported.length}`, staged: false, pageSize: 512, wallMs: 0 }),
    );
    bench.driver.run();
  };
  bench.driver.raft.campaign();
  bench.driver.run();
  for (let i = 0; i < 10; i++) await bench.syncAll();
  deepStrictEqual(bench.fatal, []);
  const published = bench.reported.filter((fact) => fact.startsWith("published")).map((fact) =>
    Number(fact.slice(10))
  );
  deepStrictEqual(published, published.map((_, i) => i + 1));
  ok(bench.reported.indexOf("leader in term 1") < bench.reported.indexOf("published 1"));
});

Deno.test("Driver neither acknowledges nor publishes an entry that was replaced during its sync", async () => {
  const bench = await Bench.open();
  await bench.step(append([entry("lost", { index: 0, hash: 0 }, 1)], 0, 1));
  await bench.step(append([entry("kept", { index: 0, hash: 0 }, 2)], 1, 2));
  await bench.syncAll();
  deepStrictEqual(bench.sent.map(({ kind, term }) => [kind, term]), [["append_reply", 2]]);
  deepStrictEqual(bench.store.list().map(({ name }) => name), ["kept"]);
  deepStrictEqual([bench.store.findAtTip("lost"), bench.fatal], [undefined, []]);
});

Deno.test("Driver voids an unfinished transaction when a new term begins, so it no longer pins the log", async () => {
  const bench = await Bench.open();
  const frames = [1, 2].map((pageNumber) => ({ pageNumber, bytes: new Uint8Array(512) }));
  const [data] = encodePages(frames, {
    databaseId: 1,
    pageSize: 512,
    pageCount: 2,
    entryBytesMax: 1,
    wallMs: 0,
  });
  const created = entry("a", { index: 0, hash: 0 }, 1);
  const firstPart = entryOf(EntryType.data, data!, created, 1);
  await bench.step(append([created, firstPart], 2, 1));
  await bench.syncAll();
  ok(bench.store.neededPosition < Infinity);
  await bench.step(
    append([created, firstPart, entryOf(EntryType.empty, new Uint8Array(0), firstPart, 2)], 3, 2),
  );
  await bench.syncAll();
  deepStrictEqual([bench.store.publishedIndex, bench.store.neededPosition], [3, Infinity]);
});

Deno.test("Driver writes and sends no part of an output whose fork stops the node (promise 4)", async () => {
  const bench = await Bench.open();
  const first = entry("a", { index: 0, hash: 0 }, 1);
  bench.driver.step(append([first], 1, 1));
  await bench.step(append([{ ...first, hash: first.hash + 1 }], 1, 1));
  await bench.syncAll();
  deepStrictEqual([bench.sentKinds(), bench.log.lastIndex(), bench.fatal], [[], 0, []]);
});

Deno.test("Driver.suspend() holds back pending output until resume()", async () => {
  const bench = await Bench.open();
  bench.driver.step(append([entry("a", { index: 0, hash: 0 }, 1)], 1, 1));
  await bench.driver.suspend();
  await bench.syncAll();
  deepStrictEqual([bench.sentKinds(), bench.log.lastIndex()], [[], 0]);
  bench.driver.resume();
  await bench.syncAll();
  deepStrictEqual([bench.sentKinds(), bench.log.lastIndex()], [["append_reply"], 1]);
});

Deno.test("Driver.suspend() fails instead of waiting for output that can never become durable", async () => {
  const bench = await Bench.open();
  // The second output waits for the first output's sync.
  for (const term of [1, 2]) await bench.step(append([entry("a", { index: 0, hash: 0 }, term)], 0, term));
  const suspended = bench.driver.suspend();
  while (bench.disk.failSync());
  await rejects(suspended, /the node has failed/);
});

Deno.test("the committed membership is available for compaction while a committed entry does not fit on the disk", async () => {
  const bench = await Bench.open();
  bench.disk.capacityBytes = 0;
  await bench.step(append([entry("a", { index: 0, hash: 0 }, 1)], 1, 1));
  const { raft } = bench.driver;
  deepStrictEqual([raft.commitIndex, bench.log.lastIndex()], [1, 0]);
  deepStrictEqual(raft.committedMembership(), encodeMembership(MEMBERSHIP));
});
