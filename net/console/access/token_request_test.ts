import { deepEqual, equal } from "node:assert/strict";
import { describePermissions, type TokenForm, toTokenRequest } from "./token_request.ts";

const form: TokenForm = {
  role: "client",
  databases: " shop,  eu-* ",
  right: "write",
  days: "30",
  note: " Anna ",
};

Deno.test("toTokenRequest() grants the same permission on each listed database", () => {
  deepEqual(toTokenRequest(form), {
    role: "client",
    note: "Anna",
    lifetimeMs: 30 * 86_400_000,
    grants: [{ database: "shop", right: "write" }, { database: "eu-*", right: "write" }],
  });
  deepEqual(toTokenRequest({ ...form, role: "monitor", days: "" }), {
    role: "monitor",
    note: "Anna",
    lifetimeMs: undefined,
  });
});

Deno.test("describePermissions() groups databases by permission", () => {
  equal(describePermissions({ role: "admin", grants: [] }), "everything");
  const grants = [
    { database: "shop", right: "write" },
    { database: "bank", right: "read" },
    { database: "eu-*", right: "write" },
  ] as const;
  equal(describePermissions({ role: "client", grants }), "read and write shop, eu-*; read bank");
});
