import { deepEqual } from "node:assert/strict";
import { nameOfFile } from "./upload_name.ts";

Deno.test("nameOfFile() returns a valid database name", () => {
  const files = ["shop.db", "Kunden 2026.sqlite3", ".hidden", "…", "a".repeat(80)];
  deepEqual(files.map(nameOfFile), ["shop", "Kunden-2026", "hidden", "", "a".repeat(64)]);
});
