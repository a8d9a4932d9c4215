/**
 * Compares the CPU time of passing 100 KB through a procedure as a `Uint8Array` and as a base64 string.
 * Linux only.
 *
 *   deno run -A bench/scenarios/procedure_bytes_bench.ts
 */
import { fileURLToPath } from "node:url";
import { bundleModule } from "../../net/cli/procedures/bundle_module.ts";
import { connect } from "../../net/client/mod.ts";
import { SeededRandom } from "../../tests/support/seeded_random.ts";
import { BenchCluster } from "../support/bench_cluster.ts";
import type sample from "../modules/bytes_module.ts";
import { processSeconds } from "../support/process_memory.ts";
import { printScenario, relativeCpuRow, type ScenarioOptions, type ScenarioRow } from "./scenario.ts";

const FACTOR_MAX = 1.5;
/** The two kinds of value alternate this many times, after one round of warm-up. */
const ROUNDS = 3;

type Call = (kind: "bytes" | "text") => Promise<unknown>;

export async function run({ seconds }: ScenarioOptions): Promise<ScenarioRow[]> {
  await using cluster = await BenchCluster.start(1, ["--log-level", "error"]);
  const { url, processId } = await cluster.leader();
  const db = connect(url, { database: "main" });
  const bundle = await bundleModule(fileURLToPath(new URL("../modules/bytes_module.ts", import.meta.url)));
  await db.execute("CALL modules.deploy(?)", [JSON.stringify({ name: "sample", ...bundle })]);
  const bytes = new SeededRandom(1).bytes(100_000);
  const values = { bytes, text: bytes.toBase64() };
  await db.execute("INSERT INTO sample VALUES (?, ?)", [values.bytes, values.text]);
  const module = db.module<typeof sample>("sample");
  const calls: Record<string, Call> = {
    "input": (kind) => module.input(values[kind]),
    "result": module.output,
    "SQL parameter": module.parameter,
    "SQL result": module.column,
  };
  const rows: ScenarioRow[] = [];
  for (const [name, call] of Object.entries(calls)) {
    const us = { bytes: 0, text: 0 };
    for (let round = 0; round <= ROUNDS; round++) {
      for (const kind of ["bytes", "text"] as const) {
        const [before, endMs] = [processSeconds(processId), performance.now() + seconds * 1_000 / ROUNDS];
        let count = 0;
        for (; count === 0 || performance.now() < endMs; count++) await call(kind);
        if (round > 0) us[kind] += (processSeconds(processId) - before) * 1e6 / count / ROUNDS;
      }
    }
    const workload = `100 KB as a procedure's ${name}, CPU time relative to a base64 string`;
    rows.push(relativeCpuRow(workload, us.bytes, us.text, FACTOR_MAX));
  }
  return rows;
}

if (import.meta.main) printScenario(await run({ seconds: 2, smoke: false }));
