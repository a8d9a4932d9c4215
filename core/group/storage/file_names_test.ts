import { deepStrictEqual, ok } from "node:assert/strict";
import { SimCrash, SimDisk } from "../../../tests/support/sim_disk.ts";
import { encodeCheckpointMeta } from "../../pages/checkpoint_meta.ts";
import { PageStore } from "../../pages/page_store.ts";
import { readCheckpoints } from "./checkpoints.ts";
import { finishRenames, settleFileNames } from "./file_names.ts";

/**
 * The state after several rollbacks. Two databases have swapped file names. The files of the third database
 * are named after its former name and its id.
 */
const DATABASES = [
  { id: 2, name: "shop", file: "undone" },
  { id: 3, name: "undone", file: "shop" },
  { id: 4, name: "attempt", file: "shop~4" },
].map((database) => ({ ...database, pageSize: 512, visibleFrom: 9 }));

async function settle(disk: SimDisk): Promise<void> {
  await finishRenames(disk);
  const store = new PageStore(readCheckpoints(disk), { index: 9, databases: DATABASES });
  store.publish(9);
  await settleFileNames(disk, store);
}

Deno.test("files are renamed to match their databases despite a power failure at any step", async () => {
  let crashCount = 0;
  for (let seed = 1; seed <= 6; seed++) {
    for (let at = 1, hasCrashed = true; hasCrashed; at++) {
      const disk = new SimDisk({ seed: 100 * at + seed });
      disk.makeDirectory("db");
      for (const { id: databaseId, file } of DATABASES) {
        disk.putFile(
          `db/${file}.meta`,
          encodeCheckpointMeta({ databaseId, pageSize: 512, pageCount: 1, index: 8 }),
        );
        for (const ending of ["db", "sum"]) disk.putFile(`db/${file}.${ending}`, Uint8Array.of(databaseId));
      }
      // A leftover of a failed first checkpoint.
      disk.putFile("db/zoo~2.db", Uint8Array.of(0));
      await disk.syncDirectory("");
      disk.crashAtOperation(disk.operationCount + at);
      hasCrashed = await settle(disk).then(
        () => false,
        (error) => error instanceof SimCrash || Promise.reject(error),
      );
      crashCount += Number(hasCrashed);
      disk.crashAtOperation(undefined);
      disk.crash();
      await settle(disk);
      const found = readCheckpoints(disk).map(({ name, databaseId }) =>
        [databaseId, name, ...disk.contentOf(`db/${name}.db`), ...disk.contentOf(`db/${name}.sum`)].join()
      );
      deepStrictEqual(
        found.sort(),
        ["2,shop,2,2", "3,undone,3,3", "4,attempt,4,4"],
        `operation ${at}, seed ${seed}`,
      );
    }
  }
  ok(crashCount > 100);
});
