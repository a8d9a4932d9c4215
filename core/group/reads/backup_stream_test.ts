import { deepStrictEqual, rejects, strictEqual } from "node:assert/strict";
import { CallScript, idle, watch } from "../../../tests/support/call_script.ts";
import { SimDisk } from "../../../tests/support/sim_disk.ts";
import { NodeError } from "../../base/errors.ts";
import { LIMITS } from "../../base/limits.ts";
import { SpoolFile } from "../../executor/spool/spool_file.ts";
import type { PageView } from "../../service/pages.ts";
import { BackupStream } from "./backup_stream.ts";

/** The first page and the page count of each chunk. */
const CHUNKS = [[1, 8], [9, 8], [17, 8], [25, 1]];

class Fixture {
  readonly script = new CallScript();
  readonly disk = new SimDisk({ seed: 1 });
  nowMs = 0;
  closeCount = 0;
  openFile = (): SpoolFile => new SpoolFile(this.disk, 1);
  readonly #view: PageView = {
    index: 1,
    pageSize: 65_536,
    pageCount: 25,
    read: async (first, count) => {
      await this.script.call(`read ${first}.`);
      strictEqual(this.closeCount, 0, "the view was closed during a read");
      return Uint8Array.of(first, count);
    },
    close: () => this.closeCount++,
  };
  readonly stream = new BackupStream(this.#view, { nowMs: () => this.nowMs }, () => this.openFile());
  readonly chunks = this.stream.chunks();

  rest(): Promise<number[][]> {
    return Array.fromAsync(this.chunks, (chunk) => [...chunk]);
  }

  async close(): Promise<void> {
    this.stream.close();
    await idle();
    deepStrictEqual([this.closeCount, this.disk.list("tmp")], [1, []]);
  }
}

Deno.test("BackupStream copies only the unsent chunks, and releases the view without waiting for the client", async () => {
  for (let sent = 0; sent <= CHUNKS.length; sent++) {
    const fixture = new Fixture();
    for (let count = 0; count < sent; count++) await fixture.chunks.next();
    deepStrictEqual([fixture.stream.startCopy(), fixture.stream.startCopy()], [true, true]);
    await idle();
    strictEqual(fixture.closeCount, 1);
    deepStrictEqual(
      [await fixture.rest(), fixture.script.take().length],
      [CHUNKS.slice(sent), CHUNKS.length],
    );
    await fixture.close();
  }
});

Deno.test("BackupStream sends every chunk once if the copy begins during a read", async () => {
  for (const [first] of CHUNKS) {
    const fixture = new Fixture();
    fixture.script.before(`read ${first}.`, () => idle().then(() => fixture.stream.startCopy()).then(idle));
    deepStrictEqual(await fixture.rest(), CHUNKS);
    await fixture.close();
  }
});

Deno.test("BackupStream sends chunks during the copy, and returns to the view if the copy fails", async () => {
  const fixture = new Fixture();
  const release = fixture.script.hold("read 9.");
  fixture.script.before("read 17.", () => idle().then(() => Promise.reject(new Error("crashed"))));
  fixture.stream.startCopy();
  await fixture.chunks.next();
  const rest = fixture.rest();
  strictEqual(await watch(rest)(), "pending");
  release();
  deepStrictEqual([await rest, fixture.stream.startCopy()], [CHUNKS.slice(1), false]);
  await fixture.close();
});

Deno.test("BackupStream ends the copy when its client leaves", async () => {
  const fixture = new Fixture();
  const release = fixture.script.hold("read 9.");
  fixture.stream.startCopy();
  await idle();
  fixture.stream.close();
  await idle();
  strictEqual(fixture.closeCount, 0);
  release();
  await fixture.close();
  deepStrictEqual([fixture.script.take(), fixture.stream.startCopy()], [["read 1.", "read 9."], true]);
});

Deno.test("BackupStream reports why the copy failed when its view expires", async () => {
  const noCapacity = (): never => {
    throw new NodeError("queue_full", "");
  };
  const cases: [string, RegExp, (fixture: Fixture) => void][] = [
    ["disk_full", /free disk space.*--log-bytes/, ({ disk }) => disk.capacityBytes = LIMITS.diskReserveBytes],
    ["queue_full", /too many other backups/, (fixture) => fixture.openFile = noCapacity],
    [
      "timeout",
      /took more/,
      (fixture) => fixture.script.before("", () => fixture.nowMs = LIMITS.spoolMsMax + 1),
    ],
  ];
  for (const [code, message, prepare] of cases) {
    for (const readError of ["view_expired", "data_damaged"] as const) {
      const fixture = new Fixture();
      prepare(fixture);
      fixture.stream.startCopy();
      await idle();
      deepStrictEqual([fixture.stream.startCopy(), fixture.disk.list("tmp")], [false, []]);
      fixture.script.fail("read", readError);
      await rejects(fixture.rest(), readError === "view_expired" ? { code, message } : { code: readError });
      await fixture.close();
    }
  }
});
