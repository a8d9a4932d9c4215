/**
 * Imports archives written by stock `litestream replicate` into a cluster, which then keeps writing to those
 * archives.
 */
import { deepStrictEqual, match, strictEqual } from "node:assert/strict";
import { DatabaseSync } from "node:sqlite";
import { ProcessCluster } from "../cluster/process_cluster.ts";
import { isLitestreamMissing, litestream } from "../support/litestream.ts";
import { isMinioMissing, Minio } from "../support/minio.ts";
import {
  addItem,
  archived,
  clientOf,
  items,
  namesIn,
  restore,
  storeAt,
  temporaryDirectory,
} from "./restore_command.ts";

interface Place {
  readonly url: string;
  /** Returns Litestream's replica URL for a path below `url`. */
  readonly replica: (path: string) => string;
  readonly environment: Readonly<Record<string, string>>;
}

async function checkImport({ url, replica, environment }: Place): Promise<void> {
  using directory = temporaryDirectory();
  const replicate = async (path: string, value: string): Promise<void> => {
    const file = `${directory.path}/${path.replace("/", "-")}`;
    using database = new DatabaseSync(file);
    database.exec("PRAGMA journal_mode = WAL; CREATE TABLE IF NOT EXISTS item (value)");
    database.prepare("INSERT INTO item VALUES (?)").run(value);
    await litestream(["replicate", "-once", file, replica(path)], environment);
  };
  for (const path of ["shop.db", "blog", "deeper/forum"]) await replicate(path, "first");
  const earlier = new Date().toISOString();
  await replicate("shop.db", "second");
  const store = storeAt(url, environment);
  const objects = await namesIn(store);

  const flags = ["--exit-with-parent", "--archive", url, "--archive-every", "1s"];
  await using cluster = await ProcessCluster.start(1, flags, undefined, environment);
  const client = clientOf(cluster);
  const run = (...words: string[]) => restore(cluster, words, environment);
  match((await run("old", `${url}/shop.db`, "--as-of", earlier)).err, /^Note: old is paused.*\n.*\n$/);
  deepStrictEqual(await items(client, "old"), ["first"]);
  match((await run("--all", url)).err, /deeper: .* restore them with --all .*\/deeper\n/);
  match((await run("--all", `${url}/deeper/forum`)).out, /^forum: restored/);
  deepStrictEqual(await namesIn(store), objects);

  const { out, err } = await run("--all", url, "--skip", "deeper");
  match(out, /The cluster now archives to/, err);
  deepStrictEqual(await items(client, "shop.db"), ["first", "second"]);
  const { rows } = await client.database("blog").query("SELECT name FROM sqlite_schema");
  deepStrictEqual(rows, [{ name: "item" }]);
  await addItem(client, "shop.db", "third");
  await archived(client, store);
  await litestream(["restore", "-o", `${directory.path}/newest.db`, replica("shop.db")], environment);
  using newest = new DatabaseSync(`${directory.path}/newest.db`);
  strictEqual(
    newest.prepare("SELECT group_concat(value) AS all_ FROM item").get()?.all_,
    "first,second,third",
  );
}

Deno.test({
  name: "restore imports Litestream archives from a directory",
  ignore: isLitestreamMissing,
  async fn() {
    using directory = temporaryDirectory();
    await checkImport({
      url: directory.path,
      replica: (path) => `file://${directory.path}/${path}`,
      environment: {},
    });
  },
});

Deno.test({
  name: "restore imports Litestream archives from MinIO",
  ignore: isLitestreamMissing || isMinioMissing,
  async fn() {
    using minio = await Minio.start();
    const { environment } = minio;
    const url = `${minio.url}/streamed`;
    const query = `endpoint=${environment.AWS_ENDPOINT_URL_S3}&region=us-east-1&forcePathStyle=true`;
    await checkImport({ url, replica: (path) => `${url}/${path}?${query}`, environment });
  },
});
