import { deepEqual, equal, ok, rejects, throws } from "node:assert/strict";
import { CallScript, idle, watch } from "../../../tests/support/call_script.ts";
import { SimDisk } from "../../../tests/support/sim_disk.ts";
import { NodeError } from "../../base/errors.ts";
import { LIMITS } from "../../base/limits.ts";
import { SpoolFile } from "./spool_file.ts";

/** With its length, this part is exactly large enough to start a sync. */
const LARGE = new Uint8Array(LIMITS.unsyncedBytesMax - 4);

/** The script has the calls `sync`, `close`, `prefetch` and `remove`. */
function start(): { disk: SimDisk; script: CallScript; file: SpoolFile } {
  const disk = new SimDisk({ seed: 1 });
  const script = new CallScript();
  const openFile = disk.openFile.bind(disk);
  disk.openFile = (...given) =>
    Object.assign(openFile(...given), {
      sync: () => script.call("sync"),
      close: () => void script.call("close"),
    });
  disk.prefetch = () => script.call("prefetch");
  disk.removeLarge = () => script.call("remove");
  return { disk, script, file: new SpoolFile(disk, 1) };
}

Deno.test("SpoolFile returns its parts in order, also while more are added", async () => {
  const { file } = start();
  for (const round of [[[1]], [[2, 3], [], [4]], [[5, 6, 7]]]) {
    for (const part of round) file.add(Uint8Array.from(part));
    for (const part of round) deepEqual(await file.read(), Uint8Array.from(part));
  }
  deepEqual([file.partCount, file.bytes], [5, 27]);
});

Deno.test("SpoolFile syncs whenever the unsynced bytes reach their limit, one sync at a time", async () => {
  const { file, script } = start();
  for (const [part, calls] of [[LARGE, ["sync"]], [Uint8Array.of(1), []], [LARGE, ["sync"]]] as const) {
    await idle();
    deepEqual([file.add(part), script.take()], [undefined, calls]);
  }
  ok(file.add(LARGE) instanceof Promise);
  deepEqual(script.take(), []);
});

Deno.test("SpoolFile returns no part after a failed sync, even if a later sync succeeds", async () => {
  const { file, script } = start();
  script.before("sync", () => idle().then(() => Promise.reject(new Error("I/O error"))));
  file.add(LARGE);
  await rejects(file.read(), /I\/O error/);
  file.add(LARGE);
  await rejects(file.read(), /I\/O error/);
});

Deno.test("SpoolFile is closed and removed once, after its sync, and ends a read in progress", async () => {
  const { file, script } = start();
  const release = script.hold("sync");
  script.fail("remove");
  file.add(LARGE);
  const read = file.read();
  file.close();
  file.close();
  deepEqual([await watch(read)(), script.take()], ["pending", ["sync"]]);
  release();
  ok(await read === undefined);
  deepEqual(script.take(/close|remove/), ["close", "remove"]);
  const other = start();
  other.file.add(Uint8Array.of(1));
  other.script.before("prefetch", () => other.file.close());
  equal(await other.file.read(), undefined);
});

Deno.test("SpoolFile detects a truncated file, and a disk that is too full to create one", async () => {
  const { disk, file } = start();
  file.add(Uint8Array.of(1, 2));
  disk.openFile("tmp/result-1", "write").truncate(5);
  await rejects(file.read(), /was truncated/);
  disk.openFile = () => {
    throw new NodeError("disk_full", "No space left");
  };
  throws(() => new SpoolFile(disk, 2), { code: "disk_full", message: /free disk space/ });
});
