/**
 * Compares three ways to restore a Litestream archive: with `litestream restore`, with walraft's restore code
 * writing to a file, and with `walraft restore` writing to a node. Requires `litestream` and `minio`.
 * Measuring CPU time also requires Linux.
 *
 *     deno run -A bench/restore_bench.ts [MiB] [rounds]
 */
import { strictEqual } from "node:assert/strict";
import { DatabaseSync } from "node:sqlite";
import { ArchiveSource } from "../net/cli/backup/archive/archive_source.ts";
import { restore, temporaryDirectory } from "../tests/archive/restore_command.ts";
import { ProcessCluster } from "../tests/cluster/process_cluster.ts";
import { capturedContext } from "../tests/support/captured_context.ts";
import { litestream } from "../tests/support/litestream.ts";
import { Minio } from "../tests/support/minio.ts";
import { markdownTable, whole } from "./report.ts";

const [mebibytes = 200, rounds = 3] = Deno.args.map(Number);
/** Approximate size of a row, including its index entry. */
const ROW_BYTES = 200;
/** The number of archive files that follow the initial file. Each of these files changes 1% of the rows. */
const CHANGES = 3;

using directory = temporaryDirectory();
using minio = await Minio.start();
await using cluster = await ProcessCluster.start(1, ["--exit-with-parent"]);
const { environment } = minio;
const query = `?endpoint=${environment.AWS_ENDPOINT_URL_S3}&region=us-east-1&forcePathStyle=true`;
const places = [["folder", `file://${directory.path}/archive/shop`, ""], [
  "MinIO",
  `${minio.url}/all/shop`,
  query,
]];

/** Creates and replicates a database, and returns its size in bytes. */
async function replicate(path: string, replica: string): Promise<number> {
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

/**
 * Returns the CPU time of this process and its exited children. The node and MinIO are still running, so they
 * are not included.
 */
function ownCpuSeconds(): number {
  const ticks = Deno.readTextFileSync("/proc/self/stat").split(") ")[1]?.split(" ").slice(11, 15) ?? [];
  return ticks.reduce((sum, each) => sum + Number(each), 0) / 100;
}

const median = (values: readonly number[]): number =>
  values.toSorted((a, b) => a - b)[values.length >> 1] ?? NaN;

const rows: string[][] = [];
for (const [place = "", url = "", options = ""] of places) {
  const megabytes = await replicate(`${directory.path}/${place}.db`, url + options) / 1e6;
  const ways: Record<string, () => Promise<void>> = {
    "litestream restore": async () => {
      await litestream(["restore", "-o", `${directory.path}/restored.db`, url + options], environment);
      await Deno.remove(`${directory.path}/restored.db`);
    },
    "walraft, into a file": async () => {
      using source = await ArchiveSource.open(url, capturedContext({ environment }));
      using fetched = await source.fetch("shop", undefined);
      // Sync the file for a fair comparison, because Litestream also syncs its output.
      using file = await Deno.open(fetched.path);
      await file.sync();
    },
    "walraft restore, into a node": async () => {
      strictEqual((await restore(cluster, ["shop", url, "--replace"], environment)).err, "");
    },
  };
  const times = Object.keys(ways).map(() => ({ seconds: [] as number[], cpu: [] as number[] }));
  for (let round = 0; round < rounds; round++) {
    for (const [at, way] of Object.values(ways).entries()) {
      const [startMs, startCpu] = [performance.now(), ownCpuSeconds()];
      await way();
      times[at]?.seconds.push((performance.now() - startMs) / 1_000);
      times[at]?.cpu.push(ownCpuSeconds() - startCpu);
    }
  }
  rows.push(...times.map(({ seconds, cpu }, at) => [
    place,
    Object.keys(ways)[at] ?? "",
    ...[megabytes, megabytes / median(seconds), megabytes / median(cpu)].map(whole),
  ]));
}
console.log(markdownTable(["archive", "restored by", "MB", "MB/s", "MB per CPU second"], rows, 2));
