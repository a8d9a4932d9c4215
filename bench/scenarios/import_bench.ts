/**
 * Times `walraft load` of a CSV file against `sqlite3 .import`, and measures the peak memory of
 * `walraft export` for two table sizes. Measuring memory requires Linux.
 *
 *     deno run -A bench/scenarios/import_bench.ts [--smoke]
 */
import { strictEqual } from "node:assert/strict";
import { PERMISSIONS, V8_FLAGS } from "../../net/cli/self_command.ts";
import { connect } from "../../net/client/mod.ts";
import { PRESENT_PROGRAM } from "../../tests/cluster/process_cluster.ts";
import { BenchCluster } from "../support/bench_cluster.ts";
import { peakResidentBytes } from "../support/process_memory.ts";
import { printScenario, type ScenarioOptions, type ScenarioRow } from "./scenario.ts";

/** This many rows make a 41 MB file. */
const ROWS = 530_000;
/** The target for an import, as a multiple of the time that sqlite3 takes. */
const TIME_FACTOR_MAX = 2;
/** The target for the peak memory of an export, as a multiple of the peak for a quarter of the rows. */
const GROWTH_MAX = 1.25;
/** The programs take turns, so that a change in background load affects them all. Times are medians. */
const TURNS = 3;
const CITIES = ["Oslo", "Zürich", "New York", "Lima", "Cape Town"];

interface Usage {
  readonly seconds: number;
  readonly peakBytes: number;
}

/** The seconds that each import took. `native` is NaN if sqlite3 is not installed. */
interface Turn {
  readonly native: number;
  readonly fresh: number;
  readonly populated: number;
}

export async function run({ smoke }: ScenarioOptions): Promise<ScenarioRow[]> {
  await using cluster = await BenchCluster.start(1, ["--exit-with-parent"]);
  const { directory } = cluster;
  const url = cluster.nodes[0]?.url ?? "";
  const walraft = (command: string, ...args: string[]) =>
    measure(Deno.execPath(), [
      "run",
      ...PERMISSIONS,
      V8_FLAGS,
      PRESENT_PROGRAM,
      command,
      "--url",
      url,
      ...args,
    ]);
  const count = smoke ? 400 : ROWS;
  const [small, large] = [`${directory}/small.csv`, `${directory}/large.csv`];
  const [smallSize, largeSize] = [writeCsv(small, count / 4), writeCsv(large, count)].map(megabytes);

  /** Imports a file with sqlite3, then into a new database, and then into a second table of that database. */
  const importAll = async (file: string, rowCount: number, database: string): Promise<Turn> => {
    const load = async (table: string): Promise<number> => {
      const { seconds } = await walraft("load", database, file, "--table", table);
      const stored = await connect(url).database(database).first(`SELECT max(rowid) AS count FROM ${table}`);
      strictEqual(stored?.count, rowCount);
      return seconds;
    };
    const native = await importNatively(file, `${directory}/native.db`);
    return { native, fresh: await load("large"), populated: await load("second") };
  };
  if (!smoke) await importAll(small, count / 4, "warmup");
  const turns = [await importAll(large, count, "shop")];
  while (!smoke && turns.length < TURNS) turns.push(await importAll(large, count, `shop${turns.length}`));
  const medianOf = (key: keyof Turn): number =>
    turns.map((turn) => turn[key]).sort((a, b) => a - b)[turns.length >> 1]!;
  const native = medianOf("native");
  if (Number.isNaN(native)) {
    console.error("Notice: sqlite3 is not installed, so the imports have no baseline");
  }
  const rows = [
    importRow(`CSV import of ${largeSize} into a new database`, medianOf("fresh"), native),
    importRow(`CSV import of ${largeSize} into a database with tables`, medianOf("populated"), native),
  ];

  await walraft("load", "shop", small);
  for (const format of ["csv", "json", "ndjson", "sql"]) {
    const peakOf = async (table: string) =>
      (await walraft("export", "shop", `${directory}/out.${format}`, "--table", table, "--replace"))
        .peakBytes;
    const [smallPeak, largePeak] = [await peakOf("small"), await peakOf("large")];
    const ratio = GROWTH_MAX * smallPeak / largePeak;
    rows.push({
      workload: `peak memory of a ${format.toUpperCase()} export, tables of ${smallSize} and ${largeSize}`,
      measured: `${megabytes(smallPeak)} and ${megabytes(largePeak)}`,
      target: `at most ${GROWTH_MAX}× for 4× the rows`,
      ...(Number.isNaN(ratio) ? { isMet: null } : { ratio, isMet: ratio >= 1 }),
    });
  }
  return rows;
}

/** Returns the seconds that sqlite3 takes to import into a new file, or NaN if it is not installed. */
async function importNatively(file: string, database: string): Promise<number> {
  const usage = await measure("sqlite3", [database, `.import --csv "${file}" large`]).catch((error) => {
    if (!(error instanceof Deno.errors.NotFound)) throw error;
  });
  if (usage === undefined) return NaN;
  await Deno.remove(database);
  return usage.seconds;
}

function importRow(workload: string, seconds: number, nativeSeconds: number): ScenarioRow {
  const row = { workload, measured: `${seconds.toFixed(2)} s`, target: `${TIME_FACTOR_MAX}× sqlite3's time` };
  if (Number.isNaN(nativeSeconds)) return { ...row, isMet: null };
  const factor = seconds / nativeSeconds;
  return {
    ...row,
    measured: `${factor.toFixed(2)}× (${row.measured} against ${nativeSeconds.toFixed(2)} s)`,
    ratio: TIME_FACTOR_MAX / factor,
    isMet: factor <= TIME_FACTOR_MAX,
  };
}

const megabytes = (bytes: number): string => `${Math.round(bytes / 1e6)} MB`;

/** Writes rows with integers, decimals, dates, and quoted and non-ASCII text. Returns the file's size. */
function writeCsv(path: string, count: number): number {
  const two = (value: number) => String(value).padStart(2, "0");
  const lines = Array.from({ length: count }, (_, i) => {
    const mixed = i * 7_919 % 1_000_003;
    const date = `2024-${two(1 + mixed % 12)}-${two(1 + mixed % 29)}`;
    const note = i % 10 === 0 ? '"late, again"' : "on time";
    const amount = (mixed / 100).toFixed(2);
    return `${i + 1},Person ${mixed % 99_991},user${i}@example.com,${
      CITIES[mixed % 5]
    },${amount},${date},${note}\n`;
  });
  Deno.writeTextFileSync(path, `id,name,email,city,amount,created,note\n${lines.join("")}`);
  return Deno.statSync(path).size;
}

async function measure(program: string, args: string[]): Promise<Usage> {
  const startMs = performance.now();
  const child = new Deno.Command(program, { args, stdin: "null", stdout: "null", stderr: "piped" }).spawn();
  let peakBytes = 0;
  const timer = setInterval(() => peakBytes = Math.max(peakBytes, peakResidentBytes(child.pid)), 20);
  const [{ code }, errors] = await Promise.all([child.status, new Response(child.stderr).text()]);
  clearInterval(timer);
  strictEqual(code, 0, errors);
  return { seconds: (performance.now() - startMs) / 1_000, peakBytes };
}

if (import.meta.main) printScenario(await run({ seconds: 0, smoke: Deno.args.includes("--smoke") }));
