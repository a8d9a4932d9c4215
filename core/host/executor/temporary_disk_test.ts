import { deepStrictEqual } from "node:assert/strict";
import type { DenoDisk } from "../deno_disk.ts";
import { temporaryDisk } from "./temporary_disk.ts";

const MIB = new Uint8Array(1024 * 1024);

/** Returns the sizes in MiB at which a file is synced while it grows to 60 MiB. */
function syncedSizes(overwritesPerAppend: number): number[] {
  const sizes: number[] = [];
  let size = 0;
  const openFile = () => ({ writeAt: () => {}, syncNow: () => sizes.push(size) });
  const file = temporaryDisk({ exists: () => true, remove: () => {}, openFile } as unknown as DenoDisk, "x")
    .open();
  for (; size < 60; size++) {
    file.writeAt(MIB, size * MIB.length);
    for (let i = 0; i < overwritesPerAppend; i++) file.writeAt(MIB, 0);
  }
  return sizes;
}

Deno.test("a large temporary file is synced as it grows, unless it is mostly overwritten", () => {
  deepStrictEqual([syncedSizes(0), syncedSizes(3)], [[32, 40, 48, 56], []]);
});
