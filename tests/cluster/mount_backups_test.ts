/** Backs up, rolls back and restores a mount whose row counts show whether its databases are from one instant. */
import { deepStrictEqual, equal, match, ok, rejects } from "node:assert/strict";
import { DatabaseSync } from "node:sqlite";
import { runCommandLine } from "../../net/cli/command_line.ts";
import { ReaderGone } from "../../net/cli/terminal/output.ts";
import { connectMounts } from "../../net/mount/connection/mount_connection.ts";
import { archived, clientOf, storeAt, temporaryDirectory } from "../archive/restore_command.ts";
import { capturedContext } from "../support/captured_context.ts";
import { CALL_MS, mountDirectory, mountRequest } from "../support/mounted_file.ts";
import { runCommand } from "../support/run_command.ts";
import { ProcessCluster } from "./process_cluster.ts";

const TOKEN = "the-token-of-the-administrator";
const INSERT = "INSERT INTO t VALUES (1)";
const COUNT = "SELECT count(*) AS count FROM t";
const ACCESS = { path: "/data/data.db", mode: 0o640, uid: 1, gid: 2 };
const RECORDED = /shop: it is recorded with the options/;

async function start(...extra: string[]) {
  const cluster = await ProcessCluster.start(1, ["--exit-with-parent", "--token", TOKEN, ...extra]);
  const { url } = await cluster.leader();
  const mounts = connectMounts({ urls: [url], token: TOKEN });
  return {
    url,
    mounts,
    client: clientOf(cluster, TOKEN),
    run: (...words: string[]) => runCommand(words[0]!, "--url", url, "--token", TOKEN, ...words.slice(1)),
    mountAlone: () => mounts.acquireMount(mountRequest("web2", "shop"), CALL_MS),
    async [Symbol.asyncDispose]() {
      mounts.close();
      await cluster[Symbol.asyncDispose]();
    },
  };
}

/** Each row of `shop` follows its row in `files`. */
function assertOneInstant([shop, files]: readonly number[]): void {
  ok(files === shop || files === shop! + 1, `${shop} rows and ${files} files`);
}

Deno.test("a writing mount is backed up and rolled back at one log index, and a restore keeps its record", async () => {
  using directory = temporaryDirectory();
  await using node = await start("--retain", "1h");
  const { client, run } = node;
  // Its download comes between the mount's downloads.
  await client.database("middle").execute("CREATE TABLE t AS SELECT randomblob(4000000)");
  const { token } = await client.createToken({
    grants: ["shop", "files", "middle"].map((database) => ({
      database,
      right: "schema",
    })),
  });
  const limited = connectMounts({ urls: [node.url], token });
  const { shop, files } = await mountDirectory(limited);
  let isWriting = true;
  const writing = (async () => {
    while (isWriting) for (const file of [files, shop]) await file.commit(INSERT).then(() => file.renew());
  })();
  // After a failed assertion, the node stops, and this error would hide that one.
  writing.catch(() => {});
  let timeMs = 0;
  for (const [name, secret] of Object.entries({ first: TOKEN, limited: token, admin: TOKEN })) {
    timeMs = Date.now();
    const { code, out } = await run("backup", "--all", `${directory.path}/${name}`, "--token", secret);
    equal(code, 0);
    match(
      out,
      /^files: saved .*, at index (\d+) with shop\nmiddle: .*\nshop: saved .*, at index \1 with files$/m,
    );
    assertOneInstant(["shop", "files"].map((database) => {
      using copy = new DatabaseSync(`${directory.path}/${name}/${database}.db`);
      return Number(copy.prepare(COUNT).get()!.count);
    }));
  }
  const rollBack = () =>
    run("rollback", "shop", "--with", "files", "--as-of", new Date(timeMs).toISOString());
  match((await rollBack()).err, /^walraft rollback: Cannot roll back shop: web1 has mounted it/);
  isWriting = false;
  await writing;
  await shop.release();
  limited.close();
  match((await run("backup", "--all", `${directory.path}/stopped`)).out, /at index \d+ with files$/m);

  const counts = () =>
    Promise.all(
      ["shop", "files"].map(async (name) => Number((await client.database(name).first(COUNT))!.count)),
    );
  const before = await counts();
  match((await run("rollback", "shop", "--with", "typo", "--as-of", "1s")).err, /no database typo/);
  deepStrictEqual(await counts(), before);
  const { code, out, err } = await rollBack();
  deepStrictEqual([code, err], [0, ""]);
  assertOneInstant(await counts());
  ok((await counts())[0]! < before[0]!);
  match(out, /^Rolled back: shop .* index (\d+)\).*^Rolled back: files .* index \1\)/ms);
  const [undo, ...others] = [...out.matchAll(/To undo.*: +walraft (.*) --url/g)].map(([, words]) => words!);
  // A closed pipe must not stop the command between two databases.
  const piped = capturedContext();
  piped.output.stdout = () => {
    throw new ReaderGone();
  };
  await runCommandLine([...undo!.split(" "), "--url", node.url, "--token", TOKEN], piped);
  deepStrictEqual([others, await counts()], [[], before]);
  match(piped.output.err, /^walraft rollback: Broken pipe[^\n]*\n$/);
  match(
    (await run("rollback", "shop", "--as-of", "1s", "--keep-as", "kept")).err,
    /mounted together with files/,
  );
  await rejects(node.mountAlone(), RECORDED);

  await using other = await start();
  equal((await other.run("restore", "--all", `${directory.path}/limited`)).code, 0);
  await other.mounts.releaseMount((await other.mountAlone()).owner, CALL_MS);
  equal((await other.run("restore", "--all", `${directory.path}/admin`, "--replace")).code, 0);
  await rejects(other.mountAlone(), RECORDED);
});

Deno.test("a restore from an archive keeps the record and the mode, and warns if the files are older", async () => {
  using directory = temporaryDirectory();
  const archive = `file://${directory.path}`;
  {
    await using lost = await start("--archive", archive, "--archive-every", "1s");
    const { shop } = await mountDirectory(lost.mounts);
    await lost.mounts.accessMount(shop.owner, "shop", ACCESS, CALL_MS);
    await archived(lost.client, storeAt(archive));
    await shop.commit(INSERT);
    await archived(lost.client, storeAt(archive));
  }
  await using node = await start();
  const { code, out, err } = await node.run("restore", "--all", archive);
  const [filesTime, shopTime] = ["files", "shop"].map((name) =>
    new RegExp(`${name}: restored as of (.*?),`).exec(out)![1]
  );
  equal(code, 0);
  ok(err.startsWith(`Warning: the files in files (${filesTime}) are older than shop (${shopTime}).`), err);
  equal(err.split("\n").length, 2);
  await rejects(node.mountAlone(), RECORDED);
  const { shop } = await mountDirectory(node.mounts);
  deepStrictEqual(await node.mounts.accessMount(shop.owner, "shop", undefined, CALL_MS), ACCESS);
});
