/** Tests that the rows that each release wrote are in its backup, its archive and its data directory. */
import { deepStrictEqual } from "node:assert/strict";
import { isDeepStrictEqual } from "node:util";
import { clientOf, restore } from "../archive/restore_command.ts";
import { run } from "./build_dependent_data.ts";
import { RELEASE_0_3, RELEASES, testReleases } from "./older_program.ts";
import { eventually, type NodeProcess, PRESENT_PROGRAM, ProcessCluster } from "./process_cluster.ts";
import { startAll } from "./upgrade_cluster.ts";

const ROWS = Array.from({ length: 200 }, (_, i) => [i, `ä€${i}`, i + 0.25, "00FF".repeat(10 * i + 1)]);
const SELECT = "SELECT id, text, real, hex(bytes) FROM t ORDER BY id";

async function insert(node: NodeProcess, rows: typeof ROWS): Promise<void> {
  const values = rows.map(([id, text, real, hex]) => `(${id}, '${text}', ${real}, x'${hex}')`);
  await run(node, "shop", `INSERT INTO t VALUES ${values}`);
}

async function checkRows(node: NodeProcess, database: string): Promise<void> {
  deepStrictEqual((await run(node, database, SELECT)).rows, ROWS, database);
  deepStrictEqual((await run(node, database, "PRAGMA integrity_check")).rows, [["ok"]], database);
}

testReleases("a release's backup, archive and data directory have its rows", RELEASES, async (release) => {
  await using target = await ProcessCluster.start(1);
  const reader = await target.leader();
  const archive = `${target.directory}/archive`;
  const hasArchive = RELEASES.indexOf(release.commit) >= RELEASES.indexOf(RELEASE_0_3);
  await using older = await ProcessCluster.empty(hasArchive ? ["--archive", archive] : []);
  const node = older.addNode();
  await startAll(older, release.program);
  await run(node, "shop", "CREATE TABLE t (id INTEGER PRIMARY KEY, text UNIQUE, real, bytes)");
  await insert(node, ROWS.slice(0, 100));
  // A clean stop writes a checkpoint, so only the later rows depend on the Raft log.
  await node.stop();
  await startAll(older, release.program);
  await insert(node, ROWS.slice(100));

  await clientOf(target).database("backup").restore(await node.backup("shop"));
  await checkRows(reader, "backup");

  if (hasArchive) {
    await eventually("the archive has the last rows", async () => {
      const { code } = await restore(target, ["shop", archive, "--replace", "--keep-copy=false"]);
      return code === 0 && isDeepStrictEqual((await run(reader, "shop", SELECT)).rows, ROWS);
    });
    await checkRows(reader, "shop");
  }

  await node.kill();
  await startAll(older, PRESENT_PROGRAM);
  await checkRows(node, "shop");
});
