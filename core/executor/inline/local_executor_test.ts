import { deepStrictEqual, strictEqual } from "node:assert/strict";
import { ManualClock } from "../../../tests/support/manual_clock.ts";
import { INLINE_WORK } from "../../../tests/support/node_cluster.ts";
import { SeededRandom } from "../../../tests/support/seeded_random.ts";
import { SimDisk } from "../../../tests/support/sim_disk.ts";
import { until } from "../../../tests/support/waits.ts";
import { Database } from "../../pages/database.ts";
import type { WriteMessage } from "../messages.ts";
import type { ExecutorCore } from "../process/executor_core.ts";
import { LocalExecutor, type LocalExecutorOptions } from "./local_executor.ts";

const QUERY = { sql: "SELECT 1", parameters: [], format: "json", rowShape: "arrays" } as const;

function newExecutor(options: Partial<LocalExecutorOptions>): LocalExecutor {
  return new LocalExecutor({
    clock: new ManualClock(),
    random: new SeededRandom(1),
    events: { event: () => {} },
    disk: new SimDisk({ seed: 1 }),
    segments: () => ({ version: 1, list: [] }),
    endOfTurn: queueMicrotask,
    onResults: () => {},
    onWriterClosed: () => {},
    onNextTurn: () => {},
    executorCount: 3,
    ...INLINE_WORK,
    ...options,
  });
}

Deno.test("LocalExecutor returns no result and forgets the database if it cannot apply an update (promise 2)", async () => {
  const clock = new ManualClock();
  const events: string[] = [];
  let fails = false;
  const executor = newExecutor({ clock, events: { event: (name) => events.push(name) } });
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

Deno.test("LocalExecutor lets other writers open after one has failed to open", async () => {
  const opening = Promise.withResolvers<void>();
  const core = { handle: () => opening.promise } as unknown as ExecutorCore;
  let wakeCount = 0;
  const executor = newExecutor({ load: () => Promise.resolve(() => core), onNextTurn: () => wakeCount++ });
  const database = new Database(1, "main", 512, true);
  await until(() => executor.mayRead(database, QUERY), "the core to load");
  executor.post({ kind: "write", isNew: true, updates: [] } as unknown as WriteMessage);
  strictEqual(executor.delaysOpening, true);
  // No caller awaits the opening.
  const reported = new Promise<void>((resolve) =>
    addEventListener("unhandledrejection", (event) => resolve(event.preventDefault()), { once: true })
  );
  opening.reject(new Error("cannot open"));
  await reported;
  deepStrictEqual([executor.delaysOpening, wakeCount], [false, 1]);
});
