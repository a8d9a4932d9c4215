import { deepStrictEqual, ok, strictEqual } from "node:assert/strict";
import { ManualClock } from "../../../tests/support/manual_clock.ts";
import { SimDisk } from "../../../tests/support/sim_disk.ts";
import type { DiskFile } from "../../base/ports.ts";
import { DiskFullError } from "../../host/deno_disk.ts";
import { DiskReserve } from "./disk_reserve.ts";

/** Simulates a file system that is too full even to create an empty file. */
class FullDisk extends SimDisk {
  hasNames = false;

  override openFile(path: string, mode: "read" | "write"): DiskFile {
    if (mode === "write" && !this.hasNames && !this.exists(path)) throw new DiskFullError(path);
    return super.openFile(path, mode);
  }
}

Deno.test("DiskReserve reports a full disk, uses no space on it, and is created once there is space", () => {
  const disk = new FullDisk({ seed: 1, capacityBytes: 500 });
  const clock = new ManualClock();
  const events: string[] = [];
  const reserve = new DiskReserve({
    disk,
    clock,
    events: { event: (name) => events.push(name) },
    bytes: 1_000,
  });
  for (const hasNames of [false, true]) {
    disk.hasNames = hasNames;
    clock.advance(1_000);
    reserve.tick();
    ok(reserve.isFull);
    strictEqual(disk.usedBytes, 0);
  }
  disk.capacityBytes = Infinity;
  clock.advance(1_000);
  reserve.tick();
  strictEqual(reserve.isFull, false);
  strictEqual(disk.usedBytes, 1_000);
  deepStrictEqual(events, ["disk_full", "disk_has_room"]);
});
