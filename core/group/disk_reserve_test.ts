import { deepStrictEqual, ok, strictEqual } from "node:assert/strict";
import { ManualClock } from "../../tests/support/manual_clock.ts";
import { SimDisk } from "../../tests/support/sim_disk.ts";
import type { DiskFile } from "../base/ports.ts";
import { DiskFullError } from "../host/deno_disk.ts";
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
    log: { endPosition: 0 },
    checkpointNeed: () => 0,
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

function reserveOn(disk: SimDisk, checkpointNeed = () => 0) {
  const deps = { disk, clock: new ManualClock(), events: { event() {} }, log: { endPosition: 1 } };
  return { ...deps, reserve: new DiskReserve({ ...deps, bytes: 1_200, checkpointNeed }) };
}

Deno.test("DiskReserve keeps the space that a checkpoint needs", () => {
  let need = 2_000;
  const { reserve, clock, log } = reserveOn(new SimDisk({ seed: 1, capacityBytes: 3_200 }), () => need);
  reserve.onAppended();
  deepStrictEqual([reserve.isFull, reserve.missingForCheckpoint(500, 500)], [false, 400]);
  log.endPosition += 800;
  need += 800;
  reserve.onAppended();
  clock.advance(1_000);
  reserve.tick();
  deepStrictEqual([reserve.isFull, reserve.hasSpaceFor(200), reserve.hasSpaceFor(201)], [true, true, false]);
  need = 0;
  clock.advance(1_000);
  reserve.tick();
  strictEqual(reserve.isFull, false);
});

Deno.test("DiskReserve moves a user's file out of its way, but not an earlier reserve", () => {
  const { disk, events } = reserveOn(new SimDisk({ seed: 1 }));
  DiskReserve.moveForeignFile(disk, events);
  deepStrictEqual(disk.list(""), ["reserve"]);
  disk.putFile("reserve", Uint8Array.of(1, 2, 3));
  DiskReserve.moveForeignFile(disk, events);
  deepStrictEqual(disk.list(""), ["reserve.1"]);
});

Deno.test("DiskReserve keeps its last measurement for writes if the disk cannot be measured", () => {
  const { disk, reserve, clock } = reserveOn(new SimDisk({ seed: 1, capacityBytes: 5_000 }));
  const before = reserve.recentlyUnclaimedBytes;
  disk.freeBytes = () => {
    throw new Error("The directory is gone");
  };
  clock.advance(60_000);
  deepStrictEqual([before > 0, reserve.recentlyUnclaimedBytes], [true, before]);
});
