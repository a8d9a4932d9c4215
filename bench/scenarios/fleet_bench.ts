/**
 * Measures moves between two clusters of three nodes, and what a second cluster adds. The store and the archives
 * are in MinIO if it is installed, and otherwise in a directory. Linux only.
 *
 *   deno run -A bench/scenarios/fleet_bench.ts [--only pause|abandoned|tenants|cpu|link|relay] [--megabytes 1,1000] [--smoke]
 */
import { setTimeout as sleep } from "node:timers/promises";
import { parseArgs } from "node:util";
import { forEachConcurrently } from "../../core/base/async/concurrently.ts";
import { moveDatabase, type RunStep } from "../../net/cli/fleet/move_database.ts";
import { stepsOf } from "../../net/cli/fleet/run_step.ts";
import type { Database } from "../../net/client/mod.ts";
import { STABLE_LEADER } from "../../tests/cluster/process_cluster.ts";
import { ProcessFleet } from "../../tests/cluster/process_fleet.ts";
import { isMinioMissing, Minio } from "../../tests/support/minio.ts";
import { cpuRows, linkRows, runMove } from "./fleet_growth.ts";
import { relayRows } from "./fleet_relay.ts";
import { figureRow, printScenario, type ScenarioOptions, type ScenarioRow } from "./scenario.ts";

const WRITES_PER_SECOND = 200;
/** On a machine that cannot sustain that rate, further writes are skipped. */
const OPEN_WRITES_MAX = 200;
const ROW_BYTES = 1_000;
const FILL = `WITH RECURSIVE n(i) AS (SELECT 1 UNION ALL SELECT i + 1 FROM n WHERE i < ?)
  INSERT INTO t (body) SELECT randomblob(${ROW_BYTES}) FROM n`;
const ROWS_PER_FILL = 20_000;

async function create(db: Database, rows: number): Promise<void> {
  await db.execute("CREATE TABLE t (id INTEGER PRIMARY KEY, body)");
  for (let left = rows; left > 0; left -= ROWS_PER_FILL) {
    await db.execute(FILL, [Math.min(left, ROWS_PER_FILL)]);
  }
}

/** Starts writes at a fixed rate, whether or not earlier ones have finished, until it is stopped. */
class SteadyWriter {
  count = 0;
  /** The longest latency since this field was last reset. */
  longestMs = 0;
  readonly #open = new Set<Promise<void>>();
  readonly #timer: ReturnType<typeof setInterval>;

  constructor(db: Database) {
    const startMs = performance.now();
    let dueCount = 0;
    this.#timer = setInterval(() => {
      for (; dueCount < (performance.now() - startMs) * WRITES_PER_SECOND / 1_000; dueCount++) {
        if (this.#open.size < OPEN_WRITES_MAX) this.#write(db);
      }
    }, 1_000 / WRITES_PER_SECOND);
  }

  #write(db: Database): void {
    const startMs = performance.now();
    const writing = db.execute("INSERT INTO t (body) VALUES (?)", [++this.count]).then(() => {
      this.longestMs = Math.max(this.longestMs, performance.now() - startMs);
      this.#open.delete(writing);
    });
    this.#open.add(writing);
  }

  /** Waits for the writes in flight, and returns the longest latency since the previous call. */
  async takeLongest(): Promise<number> {
    await Promise.all(this.#open);
    const { longestMs } = this;
    this.longestMs = 0;
    return longestMs;
  }

  async stop(): Promise<void> {
    clearInterval(this.#timer);
    await Promise.all(this.#open);
  }
}

function median(values: readonly number[]): number {
  const sorted = values.toSorted((a, b) => a - b);
  return (sorted[(sorted.length - 1) >> 1]! + sorted[sorted.length >> 1]!) / 2;
}

/** A move's pause is the longest latency of any write while the command runs, including the copy. */
async function pauseRows(fleet: ProcessFleet, megabytes: number, moves: number): Promise<ScenarioRow[]> {
  const name = `size-${megabytes}`;
  const db = fleet.client("a").database(name);
  const rows = megabytes * 1e6 / ROW_BYTES;
  await create(db, rows);
  const writer = new SteadyWriter(db);
  const [idle, pauses, seconds]: [number[], number[], number[]] = [[], [], []];
  try {
    for (let move = 0; move < moves; move++) {
      await sleep(1_000);
      await writer.takeLongest();
      await sleep(1_000);
      idle.push(await writer.takeLongest());
      const startMs = performance.now();
      await runMove(fleet, name, move % 2 === 0 ? "b" : "a");
      seconds.push((performance.now() - startMs) / 1_000);
      pauses.push(await writer.takeLongest());
      console.error(
        `${name}: move ${move + 1} took ${seconds[move]!.toFixed(0)} s, longest write ${
          pauses[move]!.toFixed(0)
        } ms`,
      );
    }
  } finally {
    await writer.stop();
  }
  const { count } = (await db.first<{ count: number }>("SELECT count(*) AS count FROM t"))!;
  if (count !== rows + writer.count) {
    throw new Error(`${name} has ${count} rows instead of ${rows + writer.count}`);
  }
  const title = `${megabytes} MB at ${WRITES_PER_SECOND} writes per second`;
  return [
    figureRow(`${title}: longest write during a move, median of ${moves}, ms`, median(pauses), 250),
    figureRow(`${title}: longest write of all moves, ms`, pauses.reduce((a, b) => Math.max(a, b))),
    figureRow(`${title}: longest write in a second without a move, median, ms`, median(idle)),
    figureRow(`${title}: duration of the command, median, s`, median(seconds)),
  ];
}

/** The mover stops permanently after it has sealed the database. */
async function abandonedRows(fleet: ProcessFleet): Promise<ScenarioRow[]> {
  const client = fleet.client("a");
  const db = client.database("abandoned");
  await create(db, 100);
  const [source, steps] = [stepsOf(client.pinned()), stepsOf(fleet.client("b").pinned())];
  const sealed = Promise.withResolvers<void>();
  const target: RunStep = (step, request) => {
    if (step !== "arrive") return steps(step, request);
    sealed.resolve();
    return new Promise(() => {});
  };
  const plan = {
    name: db.name,
    to: "b",
    move: "abandoned",
    source,
    target,
    copySettings: () => Promise.resolve(),
    // A mover that is gone sends no pings.
    clock: { after: () => () => {} },
  };
  await Promise.race([sealed.promise, moveDatabase(plan)]);
  const startMs = performance.now();
  await db.execute("INSERT INTO t (body) VALUES (0)");
  return [figureRow("first write after an abandoned move, ms", performance.now() - startMs, 5_000)];
}

async function tenantRows(fleet: ProcessFleet, count: number): Promise<ScenarioRow[]> {
  const client = fleet.client("a");
  const names = Array.from({ length: count }, (_, at) => `tenant-${at}`);
  await forEachConcurrently(names, 8, (name) => create(client.database(name), 50));
  const startMs = performance.now();
  await runMove(fleet, "tenant-*", "b");
  const seconds = (performance.now() - startMs) / 1_000;
  const moved = await fleet.client("b").pinned().databases({ prefix: "tenant-" });
  if (moved.length !== count) throw new Error(`Only ${moved.length} of ${count} tenants moved`);
  return [figureRow(`${count} tenants of 50 kB moved, archived and released, s`, seconds, 180)];
}

export async function run(options: ScenarioOptions, only = /./, sizes = [1, 1_000]): Promise<ScenarioRow[]> {
  const { smoke } = options;
  using minio = isMinioMissing ? undefined : await Minio.start();
  const store = minio && { bucket: minio.url, environment: minio.environment };
  const rows: ScenarioRow[] = [];
  const measure = async (
    name: string,
    work: (fleet: ProcessFleet) => Promise<ScenarioRow[]>,
  ): Promise<void> => {
    if (!only.test(name)) return;
    // An archive cannot be reused by another cluster.
    const bucket = store && { ...store, bucket: `${store.bucket}/${rows.length}` };
    const size = smoke ? 1 : 3;
    await using fleet = await ProcessFleet.start(
      { a: size, b: size },
      { ...bucket, archives: true, extra: [STABLE_LEADER] },
    );
    rows.push(...await work(fleet));
  };
  for (const size of smoke ? [1] : sizes) {
    await measure("pause", (fleet) => pauseRows(fleet, size, smoke ? 1 : 10));
  }
  await measure("abandoned", abandonedRows);
  await measure("tenants", (fleet) => tenantRows(fleet, smoke ? 4 : 1_000));
  await measure("cpu", (fleet) => cpuRows(fleet, options));
  if (only.test("link")) rows.push(...await linkRows(options));
  if (only.test("relay")) rows.push(...await relayRows(options));
  return rows;
}

if (import.meta.main) {
  const { values: { seconds, only, megabytes, smoke } } = parseArgs({
    args: Deno.args,
    options: {
      seconds: { type: "string", default: "2" },
      only: { type: "string", default: "." },
      megabytes: { type: "string", default: "1,1000" },
      smoke: { type: "boolean", default: false },
    },
  });
  printScenario(
    await run({ seconds: Number(seconds), smoke }, new RegExp(only), megabytes.split(",").map(Number)),
  );
}
