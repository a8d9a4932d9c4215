import assert from "node:assert/strict";
import { TemporaryFile, TemporarySpace } from "./temporary_file.ts";
import { SeededRandom } from "../../tests/support/seeded_random.ts";
import { SqlDatabase } from "../../tests/support/sql_database.ts";
import { MemoryTemporaryDisk } from "../../tests/support/temporary_disk.ts";
import { DEFAULT_SESSION_LIMITS } from "./session_limits.ts";
import { Buffer } from "node:buffer";

Deno.test("reads return the written data across chunk boundaries and stop at the end of the file", () => {
  const file = new TemporaryFile(new TemporarySpace(2 ** 20));
  const bytes = Uint8Array.from({ length: 150_000 }, (_, index) => index % 251);
  assert.equal(file.write(bytes, 60_000), true);
  const into = new Uint8Array(150_000);
  assert.equal(file.read(into, 60_000), 150_000);
  assert.deepEqual(into, bytes);
  assert.equal(file.read(into, 209_990), 10);
  assert.equal(file.read(into, 300_000), 0);
});

Deno.test("a truncated region reads as zeros when the file grows again", () => {
  const file = new TemporaryFile(new TemporarySpace(2 ** 20));
  file.write(new Uint8Array(100).fill(9), 0);
  file.truncate(10);
  file.write(Uint8Array.of(1), 99);
  const into = new Uint8Array(100);
  file.read(into, 0);
  assert.deepEqual([into[9], into[10], into[98], into[99]], [9, 0, 0, 1]);
});

Deno.test("all files share one limit, and closing a file frees its space", () => {
  const space = new TemporarySpace(128 * 1024);
  const files = [new TemporaryFile(space), new TemporaryFile(space)];
  assert.equal(files[0]!.write(new Uint8Array(65_000), 0), true);
  assert.equal(files[1]!.write(new Uint8Array(65_000), 0), true);
  assert.equal(files[1]!.write(new Uint8Array(65_000), 65_000), false);
  assert.equal(space.wasExceeded, true);
  files[0]!.close();
  assert.equal(files[1]!.write(new Uint8Array(65_000), 65_000), true);
});

const SPILLING = { ...DEFAULT_SESSION_LIMITS, spillAfterBytes: 100_000, transactionBytesMax: 0 };

Deno.test("a file keeps its contents while its chunks spill and disk writes fail at random", () => {
  for (let seed = 1; seed <= 6; seed++) {
    const random = new SeededRandom(seed);
    const temporaryDisk = new MemoryTemporaryDisk();
    temporaryDisk.failsWrite = () => random.chance(seed % 2 / 5);
    const file = new TemporaryFile(TemporarySpace.ofSession({ temporaryDisk }, SPILLING));
    const expected = new Uint8Array(700_000);
    for (let step = 1; step <= 60; step++) {
      const offset = random.integer(0, 600_000);
      if (random.chance(0.2)) {
        file.truncate(offset);
        expected.fill(0, offset);
      } else {
        const bytes = new Uint8Array(random.integer(1, 100_000)).fill(step);
        assert.ok(file.write(bytes, offset));
        expected.set(bytes, offset);
      }
      const actual = new Uint8Array(expected.length);
      file.read(actual, 0);
      assert.ok(Buffer.from(actual).equals(expected), `seed ${seed}, step ${step}`);
    }
    file.close();
    assert.deepEqual([temporaryDisk.writtenBytes > 0, temporaryDisk.files.size], [true, 0]);
  }
});

Deno.test("a growing file leaves the disk reserve free, then uses memory, and then reports the space it needed", () => {
  const temporaryDisk = new MemoryTemporaryDisk(() => 29 * 2 ** 20);
  const space = TemporarySpace.ofSession({ temporaryDisk }, { ...SPILLING, temporaryBytesMax: 2 ** 20 });
  const file = new TemporaryFile(space);
  while (file.write(new Uint8Array(4_096), file.size()));
  assert.equal(Math.round(temporaryDisk.freeBytes() / 2 ** 20), 25);
  assert.equal(file.size(), temporaryDisk.writtenBytes + 2 ** 20);
  assert.match(space.shortage!, /need more than 30\d{6} bytes of free disk space, and the node had 30408704/);
});

Deno.test("several temporary b-trees spill instead of exhausting a small heap", async () => {
  const database = await SqlDatabase.open({ limits: { heapBytesMax: 8 * 2 ** 20 } });
  const sql = `WITH n (i) AS (SELECT 1 UNION ALL SELECT i + 1 FROM n WHERE i < 4000)
    SELECT count(DISTINCT v), count(DISTINCT v || 1), count(DISTINCT v || 2) FROM (SELECT format('%-900d', i) v FROM n)`;
  assert.deepEqual(await database.rows(sql), [[4_000, 4_000, 4_000]]);
  database.close();
});
