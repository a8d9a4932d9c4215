import { deepStrictEqual, rejects, strictEqual, throws } from "node:assert/strict";
import * as fc from "fast-check";
import { SimDisk, type SimOperation } from "../../tests/support/sim_disk.ts";
import { PageSumReader, PageSumWriter, sumFile } from "./page_sums.ts";

function openDisk(): SimDisk {
  const disk = new SimDisk({ seed: 1 });
  disk.makeDirectory("db");
  return disk;
}

async function write(disk: SimDisk, sums: Iterable<number>): Promise<void> {
  const writer = new PageSumWriter(disk, sumFile("main"), 512);
  try {
    for (const sum of sums) writer.add(sum);
    await writer.finish();
  } finally {
    writer.close();
  }
  await disk.syncDirectory("db");
}

Deno.test("PageSumReader reads back PageSumWriter's checksums across many blocks", async () => {
  const disk = openDisk();
  await fc.assert(
    fc.property(
      fc.integer({ min: 0, max: 100_000 }),
      fc.integer(),
      fc.array(fc.integer({ min: 1, max: 110_000 }), { minLength: 200, maxLength: 400 }),
      async (count, salt, asked) => {
        const sumOf = (pageNumber: number) => Math.imul(pageNumber + salt, 2_654_435_761) >>> 0;
        await write(disk, Array.from({ length: count }, (_, i) => sumOf(i + 1)));
        strictEqual(disk.contentOf(sumFile("main")).length, 16 + 4 * count);
        const reader = new PageSumReader(disk, "main");
        for (const pageNumber of [...asked, count, count + 1].filter((each) => each > 0)) {
          strictEqual(reader.get(pageNumber), pageNumber <= count ? sumOf(pageNumber) : undefined);
        }
        reader.close();
      },
    ),
    { numRuns: 20 },
  );
});

Deno.test("PageSumReader has no checksums without a file, and finds a file that is created later", async () => {
  const disk = openDisk();
  const reader = new PageSumReader(disk, "main");
  strictEqual(reader.get(1), undefined);
  await write(disk, [7]);
  strictEqual(reader.get(1), 7);
  await write(disk, [8]);
  strictEqual(reader.get(1), 7, "it still reads the file that it has open");
  reader.close();
  strictEqual(reader.get(1), 8);
});

Deno.test("PageSumWriter replaces the file atomically across a power failure", async () => {
  const OLD = [1, 2, 3, 4];
  const NEW = [1, 20, 3, 40, 50];
  const base = openDisk();
  await write(base, OLD);
  const operations: SimOperation[] = [];
  const whole = base.clone(1);
  whole.onOperation = (operation) => operations.push(operation);
  await write(whole, NEW);
  for (const { number } of operations) {
    for (let seed = 1; seed <= 10; seed++) {
      const disk = base.clone(seed);
      disk.crashAtOperation(number);
      await rejects(write(disk, NEW));
      disk.crash();
      const content = disk.contentOf(sumFile("main"));
      const found = [...new Uint32Array(content.slice(16).buffer)];
      deepStrictEqual(found, found.length === OLD.length ? OLD : NEW, `crash at ${number}, seed ${seed}`);
    }
  }
});

Deno.test("PageSumWriter does not leak a file handle when the disk is full", () => {
  const disk = openDisk();
  disk.capacityBytes = 0;
  let count = 0;
  const open = disk.openFile.bind(disk);
  disk.openFile = (path, mode) => {
    const file = open(path, mode);
    count++;
    return {
      ...file,
      close: () => {
        count--;
        file.close();
      },
    };
  };
  throws(() => new PageSumWriter(disk, sumFile("main"), 512), { code: "disk_full" });
  strictEqual(count, 0);
});
