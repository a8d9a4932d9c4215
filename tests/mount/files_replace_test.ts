/** Follows the guide's recipe for an application's own backup with the real commands. */
import { match, rejects, strictEqual } from "node:assert/strict";
import { ProcessCluster } from "../cluster/process_cluster.ts";
import { runCommand } from "../support/run_command.ts";
import { script } from "./connections.ts";
import { lacksFuse, MountProcess, walraft } from "./mount_process.ts";

const CREATE = (table: string) =>
  `echo ${table} > ${table}; sqlite3 app.db 'CREATE TABLE ${table} AS SELECT 1 AS n'`;

Deno.test("files upload --replace restores a named database with the files, and its undo works", {
  ignore: await lacksFuse(),
}, async () => {
  await using cluster = await ProcessCluster.start(1);
  const { directory } = cluster;
  const options = ["--replicate=app.db=shop", "--files=shop-files"];
  const replace = () => walraft(cluster, "files", "upload", `${directory}/backup`, ...options, "--replace");
  const run = async (command: string) => {
    const args = ["--files=shop-files", "--", "sh", "-ec", `cd shop; ${command}`];
    await using mount = new MountProcess(cluster, "shop", { args, cwd: directory });
    strictEqual(await mount.ended, 0, mount.log);
    return mount;
  };
  const show = "echo found $(ls) $(sqlite3 app.db .tables 'PRAGMA schema_version')";
  const owner = await run(CREATE("former"));
  strictEqual(await owner.stored("SELECT n FROM former"), "1");

  await script(directory, "mkdir backup; echo other > backup/other");
  await rejects(replace(), /has no file app.db to replace the database shop/);
  const pageSize = "sqlite3 app.db 'PRAGMA page_size = 512; VACUUM'";
  await script(`${directory}/backup`, `rm other; ${CREATE("restored")}; ${pageSize}`);
  const [, convert] = /page size differs from that of shop.*first: (.*)/.exec(await replace().catch(String))!;
  // The server caches a schema by its cookie, so the former one's must not return.
  await script(directory, `${convert}; sqlite3 backup/app.db 'PRAGMA schema_version = 1'`);
  const [, undo] = /To undo: +walraft (.*)/.exec(await replace())!;
  strictEqual(await owner.stored("SELECT n FROM restored"), "1");
  match((await run(show)).log, /^found app.db restored restored 2$/m);

  const { code, err } = await runCommand(...undo!.split(" "));
  strictEqual(code, 0, err);
  match((await run(show)).log, /^found app.db former former 1$/m);
});
