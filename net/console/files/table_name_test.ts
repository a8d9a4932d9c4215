import { deepEqual } from "node:assert/strict";
import { tableNameOf } from "./table_name.ts";

Deno.test("tableNameOf() removes the extension and characters that need quoting", () => {
  const files = ["people 2024.csv.gz", "Städte (neu).JSON", "a.b.ndjson", "plain"];
  deepEqual(files.map(tableNameOf), ["people_2024", "Städte_neu", "a_b", "plain"]);
});
