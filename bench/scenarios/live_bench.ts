/**
 * Measures the cost and delay of 1,000 and 10,000 live queries on one follower, at 100 writes per second. Half
 * of the queries read a room's 20 newest messages, and half read one row. Each write changes one query's result.
 * The tables and the number of connections grow with the number of queries.
 *
 *     deno run -A bench/scenarios/live_bench.ts [--seconds 10] [--smoke]
 */
import { deepStrictEqual } from "node:assert/strict";
import { setTimeout as sleep } from "node:timers/promises";
import { parseArgs } from "node:util";
import { connect, type Database, type Sql, sql, type SqlRow } from "../../net/client/mod.ts";
import { eventually, STABLE_LEADER } from "../../tests/cluster/process_cluster.ts";
import { SeededRandom } from "../../tests/support/seeded_random.ts";
import { BenchCluster } from "../support/bench_cluster.ts";
import { printScenario, type ScenarioOptions, type ScenarioRow } from "./scenario.ts";
import { cpuMs, metricIn } from "../support/usage.ts";

const WRITES_PER_SECOND = 100;
const SUBSCRIPTIONS_PER_CLIENT = 10;
const CPU_PERCENT_MAX = 20;
const CPU_GROWTH_MAX = 1.5;
const RERUNS_MAX = 3;
const MEDIAN_MS_MAX = 50;

/** A query, the write that changes its result, and the results that arrived. */
interface Subject {
  readonly query: Sql;
  readonly write: Sql;
  readonly arrivals: { readonly index: number; readonly ms: number }[];
  rows?: SqlRow[];
}

interface Write {
  readonly subject: Subject;
  readonly sentMs: number;
  readonly index: number;
}

interface Figures {
  readonly count: number;
  /** The follower's CPU use with and without subscriptions, in percent of a core. */
  readonly percent: number;
  readonly percentWithout: number;
  readonly reruns: number;
  readonly delays: readonly number[];
}

function subjectOf(at: number): Subject {
  const id = at >> 1;
  return at % 2 === 0
    ? {
      query: sql`SELECT id, text FROM message WHERE room = ${id} ORDER BY id DESC LIMIT 20`,
      write: sql`INSERT INTO message (room, text) VALUES (${id}, hex(randomblob(30)))`,
      arrivals: [],
    }
    : {
      query: sql`SELECT stock, name FROM item WHERE id = ${id}`,
      write: sql`UPDATE item SET stock = stock + 1 WHERE id = ${id}`,
      arrivals: [],
    };
}

async function createTables(db: Database, ids: number): Promise<void> {
  const numbers = (count: number) =>
    `WITH RECURSIVE n(i) AS (SELECT 0 UNION ALL SELECT i + 1 FROM n WHERE i + 1 < ${count})`;
  await db.batch([
    "CREATE TABLE message (id INTEGER PRIMARY KEY, room INTEGER, text TEXT)",
    "CREATE INDEX message_room ON message (room)",
    "CREATE TABLE item (id INTEGER PRIMARY KEY, stock INTEGER, name TEXT)",
    `${numbers(40 * ids)} INSERT INTO message (room, text) SELECT i % ${ids}, hex(randomblob(30)) FROM n`,
    `${numbers(ids)} INSERT INTO item SELECT i, 0, hex(randomblob(30)) FROM n`,
  ]);
}

/** Sends writes on a fixed schedule, so that a slow response does not lower the rate. */
async function writeFor(db: Database, subjects: readonly Subject[], seconds: number): Promise<Write[]> {
  const random = new SeededRandom(1);
  const startMs = performance.now();
  const writes: Promise<Write>[] = [];
  for (let count = 0; count < seconds * WRITES_PER_SECOND; count++) {
    await sleep(Math.max(0, startMs + count * 1_000 / WRITES_PER_SECOND - performance.now()));
    const subject = random.pick(subjects);
    const sentMs = performance.now();
    writes.push(db.execute(subject.write).then(({ index }) => ({ subject, sentMs, index })));
  }
  return await Promise.all(writes);
}

async function follow(db: Database, subject: Subject): Promise<void> {
  const live = db.live(subject.query);
  for await (const rows of live) {
    subject.rows = rows;
    subject.arrivals.push({ index: live.index, ms: performance.now() });
  }
}

/** Returns the time from sending each write until a result that includes it arrived, in ascending order. */
async function delaysOf(writes: readonly Write[]): Promise<number[]> {
  const arrivalOf = ({ subject, index }: Write) => subject.arrivals.find((each) => each.index >= index);
  await eventually("every write has reached its subscriber", () => Promise.resolve(writes.every(arrivalOf)));
  return writes.map((write) => arrivalOf(write)!.ms - write.sentMs).sort((a, b) => a - b);
}

async function figuresOf(count: number, { seconds, smoke }: ScenarioOptions): Promise<Figures> {
  const subjects = Array.from({ length: count }, (_, at) => subjectOf(at));
  const flags = smoke ? [STABLE_LEADER] : [];
  await using cluster = await BenchCluster.start(3, ["--log-level", "error", ...flags]);
  const follower = (await cluster.followers())[0]!;
  const db = connect((await cluster.leader()).url, { database: "main" });
  await createTables(db, subjects.length / 2);
  const runs = async () =>
    metricIn(await (await fetch(`${follower.url}/metrics`)).text(), "walraft_live_runs_total") ?? NaN;
  const measure = async () => {
    // An automatic checkpoint starts a process, and would distort the one measurement that it falls into.
    await connect(follower.url, { database: "main", discover: false }).checkpoint({ mode: "full" });
    await writeFor(db, subjects, smoke ? 0 : 3);
    const before = { runs: await runs(), ms: performance.now(), cpu: cpuMs([follower.processId]) ?? NaN };
    const writes = await writeFor(db, subjects, seconds);
    const usedMs = (cpuMs([follower.processId]) ?? NaN) - before.cpu;
    const percent = 100 * usedMs / (performance.now() - before.ms);
    return { writes, percent, reruns: (await runs() - before.runs) / writes.length };
  };
  const without = await measure();
  const clients = Array.from(
    { length: subjects.length / SUBSCRIPTIONS_PER_CLIENT },
    () => connect(follower.url, { database: "main", discover: false }),
  );
  const loops = Promise.all(subjects.map((subject, at) => follow(clients[at % clients.length]!, subject)));
  try {
    const isStarted = () => Promise.resolve(subjects.every(({ rows }) => rows !== undefined));
    await Promise.race([loops, eventually("every subscription has a result", isStarted)]);
    const { writes, percent, reruns } = await measure();
    const delays = await delaysOf(writes);
    for (const { query, rows } of subjects) deepStrictEqual(rows, (await db.query(query)).rows);
    return { count, percent, percentWithout: without.percent, reruns, delays };
  } finally {
    for (const client of clients) client.close();
    await loops;
  }
}

export async function run(options: ScenarioOptions): Promise<ScenarioRow[]> {
  const few = await figuresOf(options.smoke ? 20 : 1_000, options);
  const many = await figuresOf(options.smoke ? 40 : 10_000, options);
  const growth = addedPercent(many) / addedPercent(few);
  return [
    ...toRows(few, { measured: cpuText(few), ...atMost(addedPercent(few), CPU_PERCENT_MAX, "%") }),
    ...toRows(many, {
      measured: `${growth.toFixed(2)}×: ${cpuText(many)}`,
      ...atMost(growth, CPU_GROWTH_MAX, "×"),
    }),
  ];
}

function addedPercent({ percent, percentWithout }: Figures): number {
  return Math.max(1, percent - percentWithout);
}

function cpuText(figures: Figures): string {
  return `${addedPercent(figures).toFixed(0)}% of a core ` +
    `(${figures.percent.toFixed(0)}% against ${figures.percentWithout.toFixed(0)}%)`;
}

function atMost(value: number, max: number, unit: string): Omit<ScenarioRow, "workload" | "measured"> {
  return { target: `at most ${max}${unit}`, ratio: max / value, isMet: value <= max };
}

function toRows({ count, reruns, delays }: Figures, cpu: Omit<ScenarioRow, "workload">): ScenarioRow[] {
  const load = `${count.toLocaleString("en-US")} live queries at ${WRITES_PER_SECOND} writes/s`;
  const medianMs = delays[delays.length >> 1]!;
  return [
    { workload: `${load}, reruns per write`, measured: reruns.toFixed(1), ...atMost(reruns, RERUNS_MAX, "") },
    { workload: `${load}, added CPU use of the serving node`, ...cpu },
    {
      workload: `${load}, median delay from sending a write to receiving its result`,
      measured: `${medianMs.toFixed(0)} ms (p99 ${delays[Math.floor(delays.length * 0.99)]!.toFixed(0)} ms)`,
      ...atMost(medianMs, MEDIAN_MS_MAX, " ms"),
    },
  ];
}

if (import.meta.main) {
  const { values } = parseArgs({
    args: Deno.args,
    options: { seconds: { type: "string", default: "10" }, smoke: { type: "boolean", default: false } },
  });
  printScenario(await run({ seconds: Number(values.seconds), smoke: values.smoke }));
}
