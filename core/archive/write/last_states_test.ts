import { deepStrictEqual, rejects } from "node:assert/strict";
import { EntryStore } from "../../../tests/support/entry_store.ts";
import { LastStates } from "./last_states.ts";

Deno.test("LastStates keeps a database open until it is written, has expired or is 30 seconds old", async () => {
  const node = new EntryStore();
  const states = new LastStates(node.clock);
  const databases = ["blog", "shop", "shop", "shop", "shop"].map((name) => {
    const database = node.filled(name);
    states.hold(database);
    node.drop(database);
    node.clock.advance(1);
    return database;
  });
  const openCounts = () => databases.map(({ viewCount }) => viewCount);
  states.tick(29_999);
  await rejects(states.write("shop", () => Promise.reject(new Error("it failed"))));
  deepStrictEqual(openCounts(), [1, 1, 1, 1, 1]);
  databases[2]!.expireBefore(Infinity);
  const found: unknown[] = [];
  await states.write("shop", (find) => {
    if (found.length === 2) states.tick(30_003);
    return Promise.resolve(void found.push(find()?.id));
  });
  deepStrictEqual(
    [found, openCounts()],
    [[databases[1]!.id, undefined, undefined, databases[4]!.id], [0, 0, 0, 0, 0]],
  );
});
