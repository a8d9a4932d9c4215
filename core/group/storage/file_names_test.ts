import { deepStrictEqual, ok } from "node:assert/strict";
import { CaseFoldingDisk } from "../../../tests/support/case_folding_disk.ts";
import { SimCrash, SimDisk } from "../../../tests/support/sim_disk.ts";
import { encodeCheckpointMeta } from "../../pages/checkpoint_meta.ts";
import { PageStore } from "../../pages/page_store.ts";
import { readCheckpoints } from "./checkpoints.ts";
import { finishRenames, settleFileNames } from "./file_names.ts";

/**
 * The state after several rollbacks. Two databases have swapped file names. The files of the third database
 * are named after its former name and its id, and the fourth was renamed in case only. The last two are copies of a
 * template, and only one of them can have its plain name.
 */
const DATABASES = [
  { id: 2, name: "shop", file: "undone" },
  { id: 3, name: "undone", file: "shop" },
  { id: 4, name: "attempt", file: "shop~4" },
  { id: 5, name: "Team", file: "team~5" },
  { id: 6, name: "copy", file: "copy~6" },
  { id: 7, name: "Copy", file: "Copy~7" },
].map((database) => ({ ...database, pageSize: 512, visibleFrom: 9 }));

async function diskWith(databases: typeof DATABASES, disk = new SimDisk({ seed: 1 })): Promise<SimDisk> {
  disk.makeDirectory("db");
  for (const { id: databaseId, file } of databases) {
    disk.putFile(
      `db/${file}.meta`,
      encodeCheckpointMeta({ databaseId, pageSize: 512, pageCount: 1, index: 8 }),
    );
    for (const ending of ["db", "sum"]) disk.putFile(`db/${file}.${ending}`, Uint8Array.of(databaseId));
  }
  await disk.syncDirectory("");
  return disk;
}

async function settle(disk: SimDisk, databases = DATABASES): Promise<void> {
  await finishRenames(disk);
  const store = new PageStore(readCheckpoints(disk), { index: 9, databases });
  store.publish(9);
  await settleFileNames(disk, store);
}

/** Returns whether the power failed before the renames were complete. */
async function settleUntil(disk: SimDisk, operationCount: number): Promise<boolean> {
  disk.crashAtOperation(disk.operationCount + operationCount);
  const hasCrashed = await settle(disk).then(
    () => false,
    (error) => error instanceof SimCrash || Promise.reject(error),
  );
  disk.crash();
  return hasCrashed;
}

for (const Disk of [SimDisk, CaseFoldingDisk]) {
  Deno.test(`files on a ${Disk.name} are renamed to match their databases despite a power failure at any step`, async () => {
    let crashCount = 0;
    for (let seed = 1; seed <= 12; seed++) {
      for (let at = 1, hasCrashed = true; hasCrashed; at++) {
        const disk = await diskWith(DATABASES, new Disk({ seed: 100 * at + seed }));
        // Leftovers of failed first checkpoints.
        for (const file of ["zoo~2.db", "copy.sum.tmp"]) disk.putFile(`db/${file}`, Uint8Array.of(0));
        hasCrashed = await settleUntil(disk, at);
        crashCount += Number(hasCrashed);
        // The power fails during recovery too.
        await settleUntil(disk, seed);
        await settle(disk);
        const found = readCheckpoints(disk).map(({ name, databaseId }) =>
          [databaseId, name, ...disk.contentOf(`db/${name}.db`), ...disk.contentOf(`db/${name}.sum`)].join()
        );
        deepStrictEqual(
          [disk.list("db").length, ...found.sort()],
          [18, "2,shop,2,2", "3,undone,3,3", "4,attempt,4,4", "5,Team,5,5", "6,copy,6,6", "7,Copy~7,7,7"],
          `operation ${at}, seed ${seed}`,
        );
      }
    }
    ok(crashCount > 400);
  });
}

Deno.test("renames share their directory syncs, and never replace a user's file", async () => {
  const copies = Array.from(
    { length: 100 },
    (_, id) => ({ ...DATABASES[0]!, id: id + 2, name: `t${id}`, file: `t${id}~${id + 2}` }),
  );
  const disk = await diskWith(copies);
  disk.putFile("db/t7.db", Uint8Array.of(0));
  const sync = disk.syncDirectory.bind(disk);
  let syncCount = 0;
  disk.syncDirectory = (path) => (syncCount++, sync(path));
  await settle(disk, copies);
  const temporary = readCheckpoints(disk).map(({ name }) => name).filter((name) => name.includes("~"));
  deepStrictEqual([syncCount, temporary, [...disk.contentOf("db/t7.db")]], [3, ["t7~9"], [0]]);
});
