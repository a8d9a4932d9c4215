import { deepEqual } from "node:assert/strict";
import { toDatabaseInfo } from "../../client/cluster/cluster_types.ts";
import { findDatabases } from "./find_databases.ts";

Deno.test("findDatabases() lists prefix matches first and counts omitted matches", () => {
  const databases = ["eu-shop", "shop", "Shop-2", "bank"].map((name) => toDatabaseInfo({ name }));
  const names = (text: string, most: number) => {
    const { shown, more } = findDatabases(databases, text, most);
    return [...shown.map(({ name }) => name), more];
  };
  deepEqual(names(" SHOP ", 9), ["shop", "Shop-2", "eu-shop", 0]);
  deepEqual(names("", 3), ["eu-shop", "shop", "Shop-2", 1]);
  deepEqual(names("x", 3), [0]);
  deepEqual(findDatabases(databases, "", 2, "bank").shown.map(({ name }) => name), ["bank", "eu-shop"]);
});
