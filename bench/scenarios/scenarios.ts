/** The scenarios that `deno task bench` runs after its other measurements. */
import { run as checkout } from "./checkout_bench.ts";
import { run as fleet } from "./fleet_bench.ts";
import { run as csvImport } from "./import_bench.ts";
import { run as journal } from "./journal_bench.ts";
import { run as link } from "./link_bench.ts";
import { run as live } from "./live_bench.ts";
import { run as regions } from "./regions_bench.ts";
import { run as restore } from "./restore_bench.ts";
import { run as scans } from "./scans_bench.ts";
import type { ScenarioOptions, ScenarioRow } from "./scenario.ts";
import { run as bytes } from "./procedure_bytes_bench.ts";
import { run as schema } from "./schema_bench.ts";
import { run as spread } from "./spread_bench.ts";
import { run as sysbench } from "./sysbench_bench.ts";
import { run as vectors } from "./vectors_bench.ts";

interface Scenario {
  /** `--only` matches `scenario/NAME`. */
  readonly name: string;
  readonly title: string;
  readonly run: (options: ScenarioOptions) => Promise<ScenarioRow[]>;
}

export interface ScenarioResult extends Omit<Scenario, "run"> {
  readonly rows: readonly ScenarioRow[];
  /** The error that ended the scenario, or null if it finished. */
  readonly failure: string | null;
}

export const SCENARIOS: readonly Scenario[] = [
  { name: "spread", title: "Many small databases", run: spread },
  { name: "schema", title: "Tenants with a realistic schema", run: schema },
  { name: "bytes", title: "Bytes in procedures", run: bytes },
  { name: "sysbench", title: "sysbench over the MySQL protocol", run: sysbench },
  { name: "checkout", title: "Concurrent transactions", run: checkout },
  { name: "journal", title: "CPU time of long concurrent transactions", run: journal },
  { name: "scans", title: "Full-text queries and table scans", run: scans },
  { name: "vectors", title: "Vector search", run: vectors },
  { name: "live", title: "Live queries", run: live },
  { name: "regions", title: "Nodes in different regions", run: regions },
  { name: "link", title: "Bytes per write and a limited link", run: link },
  { name: "fleet", title: "Moves between clusters", run: fleet },
  { name: "restore", title: "Restore from the archive", run: restore },
  { name: "import", title: "Import and export", run: csvImport },
];

/** Runs the selected scenarios in turn. A failure is recorded, so that it does not discard the rest of a long run. */
export async function runScenarios(
  only: RegExp,
  options: ScenarioOptions,
  onResult: (result: ScenarioResult) => void,
): Promise<ScenarioResult[]> {
  const results: ScenarioResult[] = [];
  for (const { name, title, run } of SCENARIOS) {
    if (!only.test(`scenario/${name}`)) continue;
    try {
      results.push({ name, title, rows: await run(options), failure: null });
    } catch (error) {
      results.push({ name, title, rows: [], failure: String(error) });
    }
    onResult(results.at(-1)!);
  }
  return results;
}
