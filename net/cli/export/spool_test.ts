import { deepEqual, equal } from "node:assert/strict";
import { Buffer } from "node:buffer";
import { createUnlinkedFile, Spool, type SpoolFile } from "./spool.ts";

const CHUNKS = Array.from({ length: 50 }, (_, i) => new Uint8Array(100_001).fill(i));

/** Stores the chunks on a disk with this much free space, and returns the number of bytes written to it. */
function roundTrip(freeBytes: number): number {
  let written = 0;
  using spool = new Spool((): SpoolFile => {
    if (freeBytes === 0) throw new Error("read-only file system");
    const file = createUnlinkedFile();
    const write = file.writeSync.bind(file);
    file.writeSync = (bytes) => {
      if (written === freeBytes) throw new Error("no space left");
      const count = write(bytes.subarray(0, freeBytes - written));
      written += count;
      return count;
    };
    return file;
  });
  for (const chunk of CHUNKS) spool.add(chunk);
  deepEqual(Buffer.concat([...spool.chunks()]), Buffer.concat(CHUNKS));
  return written;
}

Deno.test("Spool keeps less than 1 MiB in memory", () => {
  equal(roundTrip(Infinity), 44 * 100_001);
});

Deno.test("Spool loses nothing if the temporary directory is full or read-only", () => {
  equal(roundTrip(1_500_000), 1_500_000);
  equal(roundTrip(0), 0);
});
