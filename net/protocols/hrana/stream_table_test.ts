import { deepStrictEqual, strictEqual, throws } from "node:assert/strict";
import { ManualClock } from "../../../tests/support/manual_clock.ts";
import { SeededRandom } from "../../../tests/support/seeded_random.ts";
import type { Stream } from "./stream.ts";
import { StreamTable } from "./stream_table.ts";

Deno.test("StreamTable accepts a baton once, unchanged, from its owner, in the process that issued it", () => {
  const open = (seed: number) => new StreamTable(1, new ManualClock(), new SeededRandom(seed));
  const [table, stream] = [open(1), { transaction: {}, isInTransaction: true } as Stream];
  const baton = table.keep({ stream, sequence: 4, owner: "owner" }, undefined);
  const unknown = { details: { field: "baton", baton_used: false } };
  for (let at = 0; at < baton.length; at++) {
    const changed = baton.slice(0, at) + (baton[at] === "0" ? "1" : "0") + baton.slice(at + 1);
    throws(() => table.take(changed, "owner"), unknown, changed);
  }
  throws(() => table.take(baton, "other"), unknown);
  throws(() => open(2).take(baton, "owner"), unknown);
  const taken = table.take(baton, "owner");
  strictEqual(taken.stream, stream);
  deepStrictEqual(taken.sequence, 5);
  throws(() => table.take(baton, "owner"), { details: { field: "baton", baton_used: true } });
});

Deno.test("StreamTable closes only the transaction that a client has abandoned", () => {
  const table = new StreamTable(1, new ManualClock(), new SeededRandom(1));
  const own = { reachedBy: "key", owner: "owner", database: "main", isBegun: true };
  const variants = [
    { reachedBy: "other" },
    { owner: "other" },
    { database: "other" },
    { isBegun: false },
    {},
  ];
  const closed: number[] = [];
  for (const [at, variant] of variants.entries()) {
    const { reachedBy, owner, database, isBegun } = { ...own, ...variant };
    const stream = { database, transaction: { isBegun }, close: () => closed.push(at) } as unknown as Stream;
    table.keep({ stream, sequence: 0, owner, reachedBy }, undefined);
  }
  table.closeAbandoned("key", "owner", "main");
  deepStrictEqual(closed, [4]);
  const isAbandoned = (variant: object) =>
    table.isAbandoned({ ...own, ...variant, stream: {} as Stream, sequence: 0 });
  deepStrictEqual([{}, ...variants.slice(0, 2)].map(isAbandoned), [true, false, false]);
});
