import { deepStrictEqual, equal } from "node:assert/strict";
import { SeededRandom } from "../../tests/support/seeded_random.ts";
import { CallTable } from "./call_table.ts";

Deno.test("CallTable behaves like a Map, even if old calls occupy the places of new ones", () => {
  const random = new SeededRandom(1);
  const [table, model] = [new CallTable<{ id: number }>(), new Map<number, { id: number }>()];
  for (let id = 1; id < 3_000; id++) {
    model.set(id, { id });
    table.add(model.get(id)!);
    const removed = random.integer(0, id);
    equal(table.remove(removed), model.get(removed));
    model.delete(removed);
    equal(table.size, model.size);
  }
  deepStrictEqual(table.values(), [...model.values()]);
});
