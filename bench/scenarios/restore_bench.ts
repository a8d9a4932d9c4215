/**
 * Compares three ways to restore a Litestream archive: with `litestream restore`, with walraft's restore code
 * writing to a file, and with `walraft restore` writing to a node. Only the node checks the database's
 * integrity, so native SQLite's rate for that check is also shown. Requires `litestream`; `minio` is optional.
 *
 *     deno run -A bench/scenarios/restore_bench.ts [MiB] [rounds]
 */
import { strictEqual } from "node:assert/strict";
import { DatabaseSync } from "node:sqlite";
import { ArchiveSource } from "../../net/cli/backup/archive/archive_source.ts";
import { restore } from "../../tests/archive/restore_command.ts";
import type { ProcessCluster } from "../../tests/cluster/process_cluster.ts";
import { capturedContext } from "../../tests/support/captured_context.ts";
import { isLitestreamMissing, litestream } from "../../tests/support/litestream.ts";
import { isMinioMissing, Minio } from "../../tests/support/minio.ts";
import { BenchCluster } from "../support/bench_cluster.ts";
import { whole } from "../support/report.ts";
import { printScenario, type ScenarioOptions, type ScenarioRow } from "./scenario.ts";

/** Approximate size of a row, including its index entry. */
const ROW_BYTES = 200;
/** The number of archive files that follow the initial file. Each of these files changes 1% of the rows. */
const CHANGES = 3;
/** The target rate into a node, as a fraction of the rate into a file. */
const RATE_FRACTION_MIN = 0.5;

type Environment = Readonly<Record<string, string>>;

interface Archive {
  readonly name: string;
  readonly url: string;
  /** The URL with the options that Litestream needs. */
  readonly replica: string;
  readonly environment: Environment;
}

export async function run(
  { smoke }: ScenarioOptions,
  mebibytes = smoke ? 1 : 100,
  rounds = smoke ? 1 : 3,
): Promise<ScenarioRow[]> {
  // The modules that detect these programs print a notice if one is missing.
  if (isLitestreamMissing) return [];
  using minio = isMinioMissing ? undefined : await Minio.start();
  await using cluster = await BenchCluster.start(1, ["--exit-with-parent"]);
  const local = `file://${cluster.directory}/archive/shop`;
  const archives: Archive[] = [{ name: "a directory", url: local, replica: local, environment: {} }];
  if (minio !== undefined) {
    const [url, environment] = [`${minio.url}/all/shop`, minio.environment];
    const replica = `${url}?endpoint=${environment.AWS_ENDPOINT_URL_S3}&region=us-east-1&forcePathStyle=true`;
    archives.push({ name: "MinIO", url, replica, environment });
  }
  const rows: ScenarioRow[] = [];
  for (const [i, archive] of archives.entries()) {
    const path = `${cluster.directory}/${i}.db`;
    const megabytes = await replicate(path, archive, mebibytes) / 1e6;
    const [peer = NaN, file = NaN, node = NaN] =
      (await medianSeconds(waysToRestore(archive, cluster), rounds))
        .map((seconds) => megabytes / seconds);
    const ratio = node / file / RATE_FRACTION_MIN;
    rows.push({
      workload: `restore of ${whole(megabytes)} MB from ${archive.name} into a node`,
      measured: `${whole(node)} MB/s; into a file ${whole(file)} MB/s; Litestream ${whole(peer)} MB/s`,
      target: "half the rate into a file",
      ratio,
      isMet: ratio >= 1,
    });
    if (i < archives.length - 1) continue;
    const [seconds = NaN] = await medianSeconds([() => checkIntegrity(path)], 1);
    const measured = `${whole(megabytes / seconds)} MB/s`;
    rows.push({
      workload: "integrity_check of that database in native SQLite",
      measured,
      target: "–",
      isMet: null,
    });
  }
  return rows;
}

/** Creates and replicates a database, and returns its size in bytes. */
async function replicate(
  path: string,
  { replica, environment }: Archive,
  mebibytes: number,
): Promise<number> {
  using database = new DatabaseSync(path);
  database.exec(`PRAGMA journal_mode = WAL; PRAGMA synchronous = OFF;
    CREATE TABLE event AS WITH RECURSIVE n(i) AS (SELECT 1 UNION ALL SELECT i + 1 FROM n LIMIT ${
      Math.ceil(mebibytes * 2 ** 20 / ROW_BYTES)
    })
      SELECT i AS id, hex(randomblob(16)) AS key, json_object('user', i % 5000, 'kind', 'page_view', 'path',
        '/shop/items/' || abs(random() % 100000), 'agent', 'Mozilla/5.0 (X11; Linux x86_64)') AS data FROM n;
    CREATE INDEX event_key ON event (key); PRAGMA wal_checkpoint(TRUNCATE)`);
  for (let change = 0; change <= CHANGES; change++) {
    database.exec(`UPDATE event SET data = upper(data) WHERE id / 200 % 100 = ${change}`);
    await litestream(["replicate", "-once", path, replica], environment);
  }
  return Deno.statSync(path).size;
}

/** Returns functions that restore the archive with Litestream, into a file and into a node. */
function waysToRestore(
  { url, replica, environment }: Archive,
  cluster: ProcessCluster,
): (() => Promise<void>)[] {
  return [
    async () => {
      await litestream(["restore", "-o", `${cluster.directory}/restored.db`, replica], environment);
      await Deno.remove(`${cluster.directory}/restored.db`);
    },
    async () => {
      using source = await ArchiveSource.open(url, capturedContext({ environment }));
      using fetched = await source.fetch("shop", undefined);
      // Sync the file for a fair comparison, because Litestream also syncs its output.
      using file = await Deno.open(fetched.path);
      await file.sync();
    },
    async () => {
      const args = ["shop", url, "--replace", "--keep-copy=false"];
      strictEqual((await restore(cluster, args, environment)).err, "");
    },
  ];
}

function checkIntegrity(path: string): void {
  using database = new DatabaseSync(path);
  strictEqual(database.prepare("PRAGMA integrity_check").get()?.integrity_check, "ok");
}

/** Runs the functions in turn, and returns the median duration of each. */
async function medianSeconds(
  ways: readonly (() => Promise<void> | void)[],
  rounds: number,
): Promise<number[]> {
  const times = ways.map((): number[] => []);
  for (let round = 0; round < rounds; round++) {
    for (const [at, way] of ways.entries()) {
      const startMs = performance.now();
      await way();
      times[at]?.push((performance.now() - startMs) / 1_000);
    }
  }
  return times.map((seconds) => seconds.toSorted((a, b) => a - b)[rounds >> 1] ?? NaN);
}

if (import.meta.main) {
  const [mebibytes, rounds] = Deno.args.map(Number);
  printScenario(await run({ seconds: 0, smoke: false }, mebibytes, rounds));
}
