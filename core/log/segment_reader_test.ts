import { deepStrictEqual, strictEqual, throws } from "node:assert/strict";
import { TracedDisk } from "../../tests/support/traced_disk.ts";
import { LIMITS } from "../base/limits.ts";
import { SegmentReader } from "./segment_reader.ts";

Deno.test("SegmentReader reads only within a segment, and closes the files that it no longer needs", () => {
  const disk = new TracedDisk();
  const segments = Array.from({ length: LIMITS.logFilesOpenMax + 2 }, (_, at) => {
    disk.putFile(`${at}`, new Uint8Array(20).fill(at));
    return { firstIndex: at + 1, startPosition: 10 * at, path: `${at}` };
  });
  const reader = new SegmentReader(disk, segments);
  const read = (position: number, length = 1) => {
    const into = new Uint8Array(length);
    reader.readAt(position, into);
    return into[0];
  };
  deepStrictEqual([read(19), read(20), read(19), read(10, 10)], [1, 2, 1, 1]);
  throws(() => read(19, 2), { message: /too short/ });
  for (const { startPosition } of [...segments, ...segments]) {
    strictEqual(read(startPosition), startPosition / 10);
  }
  strictEqual(disk.openCount, LIMITS.logFilesOpenMax);
  reader.update(segments.slice(5, 7));
  deepStrictEqual([disk.openCount, read(50), read(75)], [2, 5, 6]);
  throws(() => read(segments.at(-1)!.startPosition), { message: /too short/ });
  reader.update(segments);
  deepStrictEqual([read(75), read(49)], [7, 4]);
  reader.close();
  deepStrictEqual([disk.openCount, read(49)], [0, 4]);
});
