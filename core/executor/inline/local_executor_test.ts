import { deepStrictEqual, strictEqual } from "node:assert/strict";
import { ManualClock } from "../../../tests/support/manual_clock.ts";
import { INLINE_WORK } from "../../../tests/support/node_cluster.ts";
import { SeededRandom } from "../../../tests/support/seeded_random.ts";
import { SimDisk } from "../../../tests/support/sim_disk.ts";
import { Database } from "../../pages/database.ts";
import { LocalExecutor } from "./local_executor.ts";

const QUERY = { sql: "SELECT 1", parameters: [], format: "json", rowShape: "arrays" } as const;

Deno.test("LocalExecutor returns no result and forgets the database if it cannot apply an update (promise 2)", async () => {
  const clock = new ManualClock();
  const events: string[] = [];
  let fails = false;
  const executor = new LocalExecutor({
    clock,
    random: new SeededRandom(1),
    events: { event: (name) => events.push(name) },
    disk: new SimDisk({ seed: 1 }),
    segments: () => ({ version: 1, list: [] }),
    endOfTurn: queueMicrotask,
    onResults: () => {},
    onWriterClosed: () => {},
    onNextTurn: () => {},
    executorCount: 3,
    ...INLINE_WORK,
  });
  const database = new Database(1, "main", 512, true);
  const isOpen = async (): Promise<boolean> => {
    for (let i = 0; i < 100; i++) {
      if (executor.read(database, QUERY, database.published) !== undefined) return true;
      clock.advance(100);
      await new Promise((resolve) => setTimeout(resolve, 1));
    }
    return false;
  };
  strictEqual(await isOpen(), true);
  const { feed } = database;
  const read = feed.read.bind(feed);
  const broken = {
    length: 5,
    get 0(): number {
      throw new Error("unreadable update");
    },
  };
  feed.read = (from, end) => fails ? broken as unknown as Float64Array : read(from, end);
  const page = {
    pageNumbers: new Uint32Array([1]),
    positions: new Float64Array([9]),
    checksums: new Uint32Array([1]),
  };
  feed.append(2, 1, page);
  feed.publish(2);
  database.published = 2;
  fails = true;
  deepStrictEqual(
    [executor.read(database, QUERY, database.published), events],
    [undefined, [
      "short_session_failed",
    ]],
  );
  executor.terminate();
});
