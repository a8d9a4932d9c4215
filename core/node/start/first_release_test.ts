import { deepStrictEqual, strictEqual } from "node:assert/strict";
import { SimDisk } from "../../../tests/support/sim_disk.ts";
import { beganWithFirstRelease, recognizeFirstRelease, usualEngine } from "./first_release.ts";

async function start(...files: string[]): Promise<SimDisk> {
  const events = { event: () => {} };
  const disk = new SimDisk({ seed: 1 });
  for (const file of files) disk.openFile(file, "write").close();
  await recognizeFirstRelease(disk, events);
  startExecutors(disk);
  await recognizeFirstRelease(disk, events);
  return disk;
}

function startExecutors(disk: SimDisk): void {
  const file = disk.openFile("executors", "write");
  file.writeAt(new Uint8Array(8), 0);
  file.close();
}

Deno.test("usualEngine() permanently keeps the version 0.1 engine in a data directory created by that version", async () => {
  const engines = (disk: SimDisk) => [usualEngine(disk, false), usualEngine(disk, true)];
  // A starting node has already locked the directory, which creates an empty `executors` file.
  const older = await start("node.json", "executors");
  strictEqual(beganWithFirstRelease(older), true);
  deepStrictEqual(engines(older), ["wa-sqlite", "sqlite-wasm"]);
  const later = new SimDisk({ seed: 1 });
  later.openFile("node.json", "write").close();
  startExecutors(later);
  await recognizeFirstRelease(later, { event: () => {} });
  for (const disk of [await start(), later]) {
    strictEqual(beganWithFirstRelease(disk), false);
    deepStrictEqual(engines(disk), ["sqlite-wasm", "sqlite-wasm"]);
  }
});
