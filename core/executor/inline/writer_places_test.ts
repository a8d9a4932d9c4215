import { deepStrictEqual } from "node:assert/strict";
import { ManualClock } from "../../../tests/support/manual_clock.ts";
import { Database } from "../../pages/database.ts";
import { RUNS_PER_STALL, WriterPlaces } from "./writer_places.ts";

Deno.test("writers stay on the main thread if only a few of their commits take long", () => {
  const staysWith = (shortCount: number): boolean => {
    const clock = new ManualClock();
    const places = new WriterPlaces({ clock });
    const databases = Array.from({ length: 100 }, (_, id) => new Database(id, `tenant${id}`, 4_096, true));
    for (const database of [...databases, ...databases]) {
      for (let count = 0; count < shortCount; count++) places.ran(database, 0.2, true);
      places.ran(database, 8, true);
      clock.advance(100);
    }
    return databases.every((database) => places.allows(database));
  };
  deepStrictEqual([RUNS_PER_STALL, RUNS_PER_STALL - 1].map(staysWith), [true, false]);
});
