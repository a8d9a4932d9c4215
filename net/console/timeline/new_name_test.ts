import { equal } from "node:assert/strict";
import type { Grant, Me } from "../../client/mod.ts";
import { proposeName } from "./new_name.ts";

const TIME = new Date(2026, 11, 20, 10, 15, 0);
const propose = (database: string, ...grants: Grant[]) =>
  proposeName(
    { role: grants.length === 0 ? "admin" : "client", grants } as unknown as Me,
    database,
    "undone",
    TIME,
  );

Deno.test("proposeName() returns a permitted name of at most 64 characters", () => {
  equal(propose("shop"), "shop-undone-20261220-101500");
  equal(propose("s".repeat(64))?.length, 64);
  equal(propose("shop", { database: "shop*", right: "schema" }), "shop-undone-20261220-101500");
  equal(propose("shop", { database: "test-*", right: "schema" }), "test-shop-undone-20261220-101500");
  equal(propose("shop", { database: "shop", right: "schema" }, { database: "*", right: "write" }), undefined);
});
