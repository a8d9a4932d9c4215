import { deepEqual, equal } from "node:assert/strict";
import { type TokenForm, toWish, wordRights } from "./token_wish.ts";

const form: TokenForm = {
  role: "client",
  databases: " shop,  eu-* ",
  right: "write",
  days: "30",
  note: " Anna ",
};

Deno.test("toWish() grants the same right in each database that is named", () => {
  deepEqual(toWish(form), {
    role: "client",
    note: "Anna",
    lifetimeMs: 30 * 86_400_000,
    grants: [{ database: "shop", right: "write" }, { database: "eu-*", right: "write" }],
  });
  deepEqual(toWish({ ...form, role: "monitor", days: "" }), {
    role: "monitor",
    note: "Anna",
    lifetimeMs: undefined,
  });
});

Deno.test("wordRights() says what a token may do", () => {
  equal(wordRights({ role: "admin", grants: [] }), "everything");
  const grants = [
    { database: "shop", right: "write" },
    { database: "bank", right: "read" },
    { database: "eu-*", right: "write" },
  ] as const;
  equal(wordRights({ role: "client", grants }), "read and write shop, eu-*; read bank");
});
