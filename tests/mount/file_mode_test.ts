/** A named database's mode on a successor, and in the file that remains after leaving. */
import { doesNotMatch, rejects, strictEqual } from "node:assert/strict";
import { ProcessCluster } from "../cluster/process_cluster.ts";
import { script } from "./connections.ts";
import { lacksFuse, MountProcess, walraft } from "./mount_process.ts";

const ignore = await lacksFuse();
const CREATE = "sqlite3 app.db 'PRAGMA journal_mode = wal; CREATE TABLE t (x)' >/dev/null";
const LOOK = "echo $(stat -c %a app.db) $(sqlite3 app.db 'PRAGMA journal_mode')";

/** Runs a script on a mount, and returns the database's mode and journal mode after it. */
async function onMount(
  cluster: ProcessCluster,
  database: string,
  machine: string,
  text: string,
  ...args: string[]
) {
  await using mount = await MountProcess.start(cluster, database, {
    directory: `${database}-${machine}`,
    args,
  });
  const seen = await script(mount.directory, `${text}; ${LOOK}`);
  strictEqual(await mount.stop(), 0);
  doesNotMatch(mount.log, /another mode/);
  return seen;
}

Deno.test("mount: a named database's mode", { ignore }, async (t) => {
  await using cluster = await ProcessCluster.start(1, ["--exit-with-parent"]);
  const inDirectory = (name: string, text: string) => script(`${cluster.directory}/${name}`, text);
  const backUp = (database: string, name: string) =>
    walraft(cluster, "backup", database, `${cluster.directory}/${name}/app.db`);

  await t.step("follows chmod to each successor, unless it was changed there while stopped", async () => {
    await onMount(cluster, "alone", "a", `${CREATE}; chmod 660 app.db`);
    strictEqual(
      await onMount(cluster, "alone", "b", "test $(stat -c %a app.db) = 660; chmod 640 app.db"),
      "640 wal",
    );
    strictEqual(await onMount(cluster, "alone", "a", "true"), "640 wal");
    await inDirectory("alone-b", "chmod 664 app.db/*");
    strictEqual(await onMount(cluster, "alone", "b", "true"), "664 wal");
  });

  await t.step("is the creator's or the imported file's, with --files", async () => {
    await onMount(cluster, "created", "a", `umask 027; ${CREATE}`, "--files=created-files");
    strictEqual(await onMount(cluster, "created", "b", "true", "--files=created-files"), "640 wal");
    await script(
      cluster.directory,
      "mkdir imported-a; cd imported-a; sqlite3 app.db 'CREATE TABLE t (x)'; chmod 600 app.db",
    );
    await walraft(
      cluster,
      "files",
      "upload",
      `${cluster.directory}/imported-a`,
      "--replicate=app.db=imported",
      "--files=f",
    );
    strictEqual(await onMount(cluster, "imported", "b", "true", "--files=f"), "600 delete");
  });

  await t.step(
    "stays with the journal mode and the owner when a backup takes the database's place",
    async () => {
      const owner = Deno.uid() === 0 ? "1234:2345" : `${Deno.uid()}:${Deno.gid()}`;
      await inDirectory("alone-a", `chown -R ${owner} app.db`);
      await rejects(backUp("created", "alone-a"), /it is not a file/);
      await backUp("alone", "alone-a");
      strictEqual(
        await inDirectory("alone-a", `ls; stat -c %u:%g app.db; ${LOOK}`),
        `app.db\n${owner}\n664 wal`,
      );
      await inDirectory("alone-b", "rm -r app.db");
      await backUp("alone", "alone-b");
      strictEqual(await inDirectory("alone-b", LOOK), "664 wal");
      await backUp("alone", ".");
      strictEqual(await inDirectory(".", LOOK), "600 delete");
    },
  );
});
