import { deepStrictEqual, strictEqual } from "node:assert/strict";
import { withMachines } from "../../../../tests/support/directory_machine.ts";
import { emptyDatabasePage } from "../../../pages/database_header.ts";

const PAGE = emptyDatabasePage(512).fill(1, 18, 20);
const JOURNAL = Uint8Array.fromHex("d9d505f920a163d7".padEnd(64, "1"));

/** Each step is a page to write, or a call. The names of the databases that must be found start with "found". */
const CASES: Record<string, readonly (number | string)[]> = {
  "found, exclusive": ["lock", 1, 2, 2],
  "found, one commit": ["lock", 1, 2],
  "found, no locks": [1, 2, 1],
  "found, after a journal": ["lock", "journal", 1, "end", 2, 2],
  "found, closed": ["lock", 1, 1, "unlock"],
  "found, encrypted WAL": ["lock", "frame"],
  "spills": ["lock", 2, 3, 2],
  "syncs": ["lock", 1, 2, "sync", 2, 2, 1, "sync"],
  "unlocks": ["lock", 1, 2, "unlock", "lock", 1, 2, "unlock"],
  "has a journal": ["lock", "journal", 1, 2, 1],
  "unlocks after a journal": ["lock", "journal", 1, "end", "unlock", "lock", 2, 2],
  "is copied twice": [1, 2, "empty", 1, 2],
  "is repaired by a sync": ["lock", 1, 1, 1, "sync"],
  "is repaired by unlocking": ["lock", 1, 1, "unlock", "lock", 1, "unlock"],
  "syncs an encrypted WAL": ["lock", "frame", "sync WAL"],
};

Deno.test("the log and the lease's report name the databases whose commits have no call that waits", () =>
  withMachines(async (a) => {
    const files = await a.mount();
    const { guard } = files;
    const sync = (path: string) => guard.sync({ file: files.file(path), thread: 1, isFirst: false });
    for (const [name, steps] of Object.entries(CASES)) {
      await files.create(name);
      const calls: Record<string, () => unknown> = {
        "lock": () => guard.noteLocks(files.file(name), { isLocked: true, writerPid: 1 }),
        "unlock": () => guard.endExclusiveLock(files.file(name)),
        "journal": () => files.put(`${name}-journal`, JOURNAL),
        "end": () => files.truncate(`${name}-journal`, 0),
        "empty": () => files.truncate(name, 0),
        "frame": () => files.create(`${name}-wal`).then(() => files.write(`${name}-wal`, 32, PAGE)),
        "sync": () => sync(name),
        "sync WAL": () => sync(`${name}-wal`),
      };
      for (const step of steps) {
        await (typeof step === "number" ? files.write(name, (step - 1) * 512, PAGE) : calls[step]!());
      }
    }
    await files.create("text");
    for (const _ of [1, 2]) await files.write("text", 0, new Uint8Array(512));
    await a.sleep(3_000);
    const found = Object.keys(CASES).filter((name) => name.startsWith("found")).sort();
    const [mount] = (await a.fixture.client.cluster()).mounts!;
    deepStrictEqual(mount!.unprotected, found);
    strictEqual(
      a.log.match(/^Warning: commits to (found|is repaired).* synchronous = FULL/gm)!.length,
      found.length + 2,
    );
    await files.remove(found[0]!);
    deepStrictEqual(a.lease!.report!().unprotected, found.slice(1));
  }));
