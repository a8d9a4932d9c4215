import { deepStrictEqual } from "node:assert/strict";
import { undoneName } from "../../core/base/names/undone_name.ts";
import { type Grant, may, mayCall, mayCallSome, PERMISSIONS, type Principal } from "./principal.ts";

const copyOf = (name: string, ending = ""): string => undoneName(name, 0, 1, ending);
const clientWith = (...grants: Grant[]): Principal => ({ id: "t", role: "client", grants });

/** @param grants each is `DATABASE:PERMISSION` */
function permissionsOn(database: string, ...grants: string[]): string[] {
  const client = clientWith(...grants.map((each) => {
    const [database, right] = each.split(":");
    return { database, right } as Grant;
  }));
  return PERMISSIONS.filter((right) => may(client, right, database));
}

Deno.test("a pattern gives a permission on a rollback copy only if the token has it on the original", () => {
  for (const copy of [copyOf("shop"), copyOf("shop", "-auto"), copyOf(copyOf("shop"))]) {
    deepStrictEqual(permissionsOn(copy, "shop-*:schema"), []);
    deepStrictEqual(permissionsOn(copy, "shop:schema"), []);
    deepStrictEqual(permissionsOn(copy, "shop-*:schema", "shop:read"), ["read"]);
    deepStrictEqual(permissionsOn(copy, "shop-*:write", "shop:schema"), ["read", "write"]);
    deepStrictEqual(permissionsOn(copy, "shop*:schema"), [...PERMISSIONS]);
    deepStrictEqual(permissionsOn(copy, `${copy}:read`), ["read"]);
  }
  deepStrictEqual(permissionsOn(copyOf("_walraft"), "*:schema"), []);
});

Deno.test("a copy with a truncated name needs a grant for every name that its original may have had", () => {
  const start = "t".repeat(41);
  const copy = copyOf(`${start}other`);
  deepStrictEqual(permissionsOn(copy, `${start}:read`, `${start}-*:read`), []);
  deepStrictEqual(permissionsOn(copy, "*t:read", "*-*:read"), []);
  deepStrictEqual(permissionsOn(copy, "t*:read"), ["read"]);
});

Deno.test("a pattern lets a token call only the modules on a rollback copy that it may call on the original", () => {
  const pattern = { database: "shop-*", right: "call" } as const;
  const callsOf = (client: Principal) => [
    ...["orders", "billing"].map((module) => mayCall(client, module, copyOf("shop"))),
    mayCallSome(client, copyOf("shop")),
  ];
  deepStrictEqual(callsOf(clientWith(pattern)), [false, false, false]);
  const orders = { database: "shop", right: "call", modules: ["orders"] } as const;
  deepStrictEqual(callsOf(clientWith(pattern, orders)), [true, false, true]);
});
