/** One short test of the archiver. `archiver_test.ts` has the longer ones. */
import { ok } from "node:assert/strict";
import {
  addRows,
  ArchivingCluster,
  assertSameBytes,
  TABLE,
} from "../../../tests/support/archiving_cluster.ts";

Deno.test("Archiver restores every archived state byte for byte", async () => {
  await using archiving = await ArchivingCluster.start(3);
  await archiving.write(TABLE);
  await archiving.write(addRows(400));
  await archiving.settle();
  await archiving.wait(5_000);
  const pointsInTime: [number, Uint8Array][] = [];
  for (
    const sql of [addRows(), "DELETE FROM t WHERE id > 50", "VACUUM", addRows(200), "UPDATE t SET name = 'x'"]
  ) {
    await archiving.write(sql);
    await archiving.assertArchiveMatches();
    pointsInTime.push([archiving.wallMs, await archiving.live()]);
  }
  for (const [wallMs, bytes] of pointsInTime) {
    assertSameBytes(await archiving.restored("main", { wallMs }), bytes);
  }
  ok(archiving.files().some(({ level }) => level === 1));
});
