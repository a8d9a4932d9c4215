import { deepStrictEqual, equal, rejects } from "node:assert/strict";
import { placeholderRecordName } from "../../../core/base/mounts/placeholder_record.ts";
import { ClientCluster } from "../../../tests/support/client_cluster.ts";
import { MountedFile } from "../../../tests/support/mounted_file.ts";
import { findLocalPlace } from "./leave_mount.ts";
import { saveDatabase } from "./save_database.ts";

Deno.test("a backup replaces a placeholder only if it is unmounted, has no other file, and has no leftover WAL", async () => {
  const directory = Deno.makeTempDirSync();
  using cleanup = new DisposableStack();
  cleanup.defer(() => Deno.removeSync(directory, { recursive: true }));
  const path = `${directory}/app.db`;
  const record = `${path}/${placeholderRecordName("main")}`;
  Deno.mkdirSync(path);
  Deno.writeTextFileSync(record, "");
  await ClientCluster.with(1, "CREATE TABLE t (x)", async ({ client, cluster, db }) => {
    const find = () =>
      findLocalPlace("main", path, "linearizable", { client, signal: new AbortController().signal } as never);
    const mounted = await MountedFile.open(cluster.node(1));
    await rejects(find(), /main is mounted; stop the standbys/);
    await mounted.release();
    const local = await find();
    equal(local?.record, record);

    Deno.writeTextFileSync(`${path}-wal`, "another database's");
    await rejects(saveDatabase(db, path, { replace: false, local }, {} as never), /app\.db-wal is left over/);
    Deno.writeTextFileSync(`${path}/notes`, "the user's");
    deepStrictEqual([await find(), Deno.statSync(record).isFile], [undefined, true]);
  });
});
