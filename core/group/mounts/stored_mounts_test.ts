import { deepStrictEqual, equal, match, rejects } from "node:assert/strict";
import { formatActivity } from "../../../net/cli/admin/activity_text.ts";
import { formatMounts, readMounts, toMountJson } from "../../../net/cli/admin/mount_status.ts";
import { describeLag, describeUnnamed, readStoredMounts } from "../../../net/client/cluster/mount_report.ts";
import { grantedNode } from "../../../net/server/access/granted_node.ts";
import { ClientCluster } from "../../../tests/support/client_cluster.ts";
import {
  CALL_MS,
  directoryRequest,
  mountDirectory,
  MountedFile,
  RECORD,
} from "../../../tests/support/mounted_file.ts";
import { CHUNK_BITS, SCHEMA } from "../../mount/directory/stored_format.ts";

const ACCESS = { path: "/srv/data.db", mode: 0o640, uid: 1, gid: 2 };
const { signal } = new AbortController();

function storedFile(inode: number, path: string, size: number, start: string): string {
  return `INSERT INTO files (path, inode, size) VALUES (CAST('${path}' AS BLOB), ${inode}, ${size});
    INSERT INTO chunks (key, data) VALUES (${inode} << ${CHUNK_BITS}, CAST('${start}' || char(0, 1) AS BLOB))`;
}

Deno.test("status lists each running or stopped mount once, through a follower", async () => {
  await ClientCluster.with(2, "CREATE TABLE t (x)", async ({ client, cluster }) => {
    const node = cluster.node(2);
    const output = { stderr: (text: string) => equal(text, "") } as never;
    const status = async () =>
      formatMounts(await readMounts(client, await client.cluster(), undefined, { output, signal }));
    equal(await status(), "");
    await (await MountedFile.open(node)).release();
    match(await status(), /^main is stopped/);
    const [alone, { shop, files }] = [await MountedFile.open(node), await mountDirectory(node)];
    await files.commit([
      ...SCHEMA,
      storedFile(1, "é\x1b.sqlite", 4_096, "SQLite format 3"),
      storedFile(2, "text", 4_096, "SQLite format 4"),
      storedFile(3, "short", 100, "SQLite format 3"),
    ].join(";"));
    await node.renewMount(shop.owner, CALL_MS, { position: 9 });
    for (const [holder, position] of [["b", 9], ["c", 7], ["d", undefined]] as const) {
      await rejects(node.acquireMount({ ...directoryRequest(holder), position }, CALL_MS), {
        code: "database_mounted",
      });
    }
    const contents =
      "  databases: files (files), shop (data.db)\n  SQLite databases among its files: é␛.sqlite\n";
    equal(
      await status(),
      `shop is mounted by web1: files at version 9\n  standby: b: files at version 9, current
  standby: c: files at version 7, 2 versions behind\n  standby: d: catching up\n${contents}files is mounted by web1: files at version 9
main is mounted by web1\n`,
    );
    match(formatActivity(await client.database("shop").activity(), undefined), / mount +mounted /);

    await Promise.all([alone.release(), shop.release()]);
    await client.database("main").branch("copy");
    await client.database("main").rollback({ to: "copy" });
    const stopped = "stopped: it has no owner, and rejects SQL writes\n";
    equal(await status(), `shop is ${stopped}${contents}main is ${stopped}`);
    await client.database("main").unmark();
    deepStrictEqual(await readStoredMounts(client, { prefix: "main", limit: 1 }, signal), []);
  });
});

Deno.test("only the owner stores a file's mode, and a token sees no other database's name", async () => {
  await ClientCluster.with(2, "CREATE TABLE t (x)", async ({ cluster }) => {
    const node = cluster.node(2);
    const { shop } = await mountDirectory(node);
    equal(await node.accessMount(shop.owner, "shop", undefined, CALL_MS), null);
    await node.accessMount(shop.owner, "shop", ACCESS, CALL_MS);
    deepStrictEqual(await node.accessMount(shop.owner, "shop", undefined, CALL_MS), ACCESS);
    await rejects(node.accessMount(shop.owner, "main", ACCESS, CALL_MS), { code: "bad_request" });
    await shop.release();
    await rejects(node.accessMount(shop.owner, "shop", ACCESS, CALL_MS), { code: "mount_lost" });

    const seenWith = (right: "read" | "schema", database: string) =>
      grantedNode(cluster.node(1), { id: "t", role: "client", grants: [{ database, right }] }, () => {})
        .describeMounts(["files", "main", "shop"], CALL_MS);
    const marked = { name: "shop", isMarked: true };
    deepStrictEqual(await seenWith("read", "shop"), [marked]);
    deepStrictEqual((await seenWith("read", "*"))[1], { ...marked, record: RECORD });
    deepStrictEqual(await seenWith("schema", "shop"), [{ ...marked, record: RECORD, access: ACCESS }]);
  });
});

Deno.test("a standby without --files is current, and a long list of databases is shortened", () => {
  equal(describeLag({ databases: ["main"], named: [] }, {}), "current");
  const standbys = [{ name: "b", position: 1 }];
  match(JSON.stringify(toMountJson({ databases: [], named: [], position: 2, standbys })), /"current":false/);
  equal(describeUnnamed([..."abcdefghijkl"]), "a, b, c, d, e, f, g, h, i, j and 2 more");
});
