import { deepStrictEqual, equal, rejects } from "node:assert/strict";
import { NodeError } from "../../../core/base/errors.ts";
import { AS_ROWS } from "../../../core/base/settings.ts";
import { advanced, counterOf } from "../../../core/node/view_lending/view_messages.ts";
import { ManualClock } from "../../../tests/support/manual_clock.ts";
import { SeededRandom } from "../../../tests/support/seeded_random.ts";
import { ServingAccess } from "./serving_access.ts";

Deno.test("a serving process withholds a read if tokens changed while its node caught up", async () => {
  const admission = { id: "a", role: "client", grants: [{ database: "shop", right: "read" }], settings: 0 };
  const call = (method: string) =>
    method === "admit"
      ? Promise.resolve(admission)
      : Promise.reject(new NodeError("unauthorized", "revoked"));
  let notice = 0;
  const access = new ServingAccess({
    clusterId: "c",
    isOpen: false,
    main: () => ({ call }) as never,
    views: { query: () => Promise.resolve({ index: 7 }) } as never,
    readNotice: () => notice,
    clock: new ManualClock(),
    random: new SeededRandom(1),
  });
  const node = access.nodeFor(await access.admit("token"));
  const query = { ...AS_ROWS, database: "shop", sql: "SELECT 1", parameters: [], timeoutMs: 1_000 };
  equal((await node.query({ ...query, level: "linearizable" })).index, 7);
  const withheld = Promise.resolve(node.query({ ...query, level: "linearizable" }));
  notice = advanced(notice, "settings");
  await rejects(withheld, { code: "unauthorized" });
});

Deno.test("a serving process reuses an admission only briefly, and not after it expired or tokens changed", async () => {
  const clock = new ManualClock();
  let [notice, askedCount, expiresMs] = [0, 0, Infinity];
  const call = () => {
    askedCount++;
    return Promise.resolve({
      id: "a",
      role: "client",
      grants: [],
      expiresMs,
      settings: counterOf(notice, "settings"),
    });
  };
  const access = new ServingAccess({
    clusterId: "c",
    isOpen: false,
    main: () => ({ call }) as never,
    views: {} as never,
    readNotice: () => notice,
    clock,
    random: new SeededRandom(1),
  });
  const asksAgain = async (): Promise<boolean> => {
    const before = askedCount;
    await access.admit("token");
    return askedCount > before;
  };
  deepStrictEqual([await asksAgain(), await asksAgain()], [true, false]);
  clock.advance(1_000);
  deepStrictEqual([await asksAgain(), await asksAgain()], [true, false]);
  notice = advanced(notice, "settings");
  expiresMs = clock.wallMs() + 100;
  deepStrictEqual([await asksAgain(), await asksAgain()], [true, false]);
  clock.advance(100);
  equal(await asksAgain(), true);
});
