/** Checks that stock `litestream restore` reproduces a real cluster's archived databases byte for byte. */
import { deepStrictEqual, ok } from "node:assert/strict";
import { DatabaseSync } from "node:sqlite";
import { findNewest } from "../../core/archive/write/newest_file.ts";
import type { ObjectStore } from "../../core/archive/object_store.ts";
import { SystemClock } from "../../core/host/system_clock.ts";
import { SystemRandom } from "../../core/host/system_random.ts";
import { openStore } from "../../net/common/object_stores/open_store.ts";
import { connect } from "../../net/client/client.ts";
import { eventually, ProcessCluster } from "../cluster/process_cluster.ts";
import { isLitestreamMissing, litestream } from "../support/litestream.ts";
import { isMinioMissing, Minio } from "../support/minio.ts";

interface Place {
  /** The value of `--archive`. */
  readonly archive: string;
  /** Litestream's replica URL for the database `main`. */
  readonly replica: string;
  readonly store: ObjectStore;
  readonly environment: Readonly<Record<string, string>>;
}

/** A timestamp, and a log index that had been archived by that time. */
interface PointInTime {
  readonly time: string;
  readonly index: number;
}

const CLIENTS = 3;
const POINTS_IN_TIME = 3;

/** Writes until aborted. Errors are ignored, because some writes fail when the leader is killed. */
async function load(cluster: ProcessCluster, signal: AbortSignal): Promise<void> {
  const database = connect(cluster.nodes.map(({ url }) => url)).database("main");
  await Promise.all(Array.from({ length: CLIENTS }, async (_, client) => {
    for (let n = client; !signal.aborted; n += CLIENTS) {
      const size = (n * 7_919) % 6_000;
      const [sql, ...parameters] = n % 40 === 39
        ? ["DELETE FROM item WHERE id % 5 > 0"] as const
        : ["INSERT INTO item (value) VALUES (randomblob(?))", size] as const;
      await database.execute(sql, parameters, { signal }).catch(() => {});
    }
  }));
}

/** Waits until all earlier writes are archived, and returns that point in time. */
async function archivedPointInTime(cluster: ProcessCluster, store: ObjectStore): Promise<PointInTime> {
  const leader = await cluster.leader();
  const { body } = await leader.execute("INSERT INTO item (value) VALUES ('a moment')");
  const isArchived = async () => ((await findNewest(store, "main")).header?.index ?? 0) >= body.index;
  await eventually(`entry ${body.index} is archived`, isArchived);
  return { time: new Date().toISOString(), index: body.index };
}

async function restore(
  { replica, environment }: Place,
  path: string,
  ...options: string[]
): Promise<Uint8Array> {
  await litestream(["restore", ...options, "-o", path, replica], environment);
  return await Deno.readFile(path);
}

async function checkRestores(place: Place): Promise<void> {
  const flags = ["--archive", place.archive, "--archive-every", "1s", "--retain", "1h"];
  await using cluster = await ProcessCluster.start(3, flags, undefined, place.environment);
  const first = await cluster.leader();
  await first.execute("CREATE TABLE item (id INTEGER PRIMARY KEY, value)");
  const stop = new AbortController();
  const writing = load(cluster, stop.signal);
  const pointsInTime: PointInTime[] = [];
  for (let i = 0; i < POINTS_IN_TIME; i++) {
    pointsInTime.push(await archivedPointInTime(cluster, place.store));
    if (i > 0) continue;
    await first.kill();
    await cluster.leader();
    first.start();
    await cluster.ready();
  }
  // Litestream cannot restore to a time after the last archive file, so archive one more file.
  await archivedPointInTime(cluster, place.store);
  stop.abort();
  await writing;
  for (const [i, { time, index }] of pointsInTime.entries()) {
    const restored = await restore(place, `${cluster.directory}/${i}.db`, "-timestamp", time);
    const restoredIndex = new DataView(restored.buffer).getUint32(24);
    ok(restoredIndex >= index, `${time} shows entry ${restoredIndex}, which is older than ${index}`);
    for (const node of cluster.nodes) {
      const response = await fetch(`${node.url}/v1/databases/main/backup?as_of=${restoredIndex}`);
      deepStrictEqual(restored, await response.bytes(), `${time}, entry ${restoredIndex}, ${node.name}`);
    }
  }
  await restore(place, `${cluster.directory}/newest.db`);
  using newest = new DatabaseSync(`${cluster.directory}/newest.db`);
  deepStrictEqual({ ...newest.prepare("PRAGMA integrity_check").get() }, { integrity_check: "ok" });
}

const DEPS = { clock: new SystemClock(), random: new SystemRandom() };

Deno.test({
  name: "litestream restores three points in time from a directory, across a failover",
  ignore: isLitestreamMissing,
  async fn() {
    const directory = await Deno.makeTempDir({ prefix: "walraft-archive-" });
    try {
      const replica = `file://${directory}/main`;
      await checkRestores({
        archive: directory,
        replica,
        store: openStore(directory, DEPS),
        environment: {},
      });
    } finally {
      await Deno.remove(directory, { recursive: true });
    }
  },
});

Deno.test({
  name: "litestream restores three points in time from MinIO, across a failover",
  ignore: isLitestreamMissing || isMinioMissing,
  async fn() {
    using minio = await Minio.start();
    const { url, environment } = minio;
    const endpoint = environment.AWS_ENDPOINT_URL_S3;
    const replica =
      `${url}/all/main?endpoint=${endpoint}&region=${environment.AWS_REGION}&forcePathStyle=true`;
    const archive = `${url}/all`;
    const store = openStore(archive, DEPS, {
      variable: (name) => environment[name],
      readFile: () => undefined,
    });
    await checkRestores({ archive, replica, store, environment });
  },
});
