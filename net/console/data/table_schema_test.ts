import { equal } from "node:assert/strict";
import { isRowidAlias, type Table } from "./table_schema.ts";

Deno.test("isRowidAlias() accepts only a single INTEGER key column of a rowid table", () => {
  const isAlias = (hasRowid: boolean, ...keyTypes: string[]) => {
    const columns = keyTypes.map((type, at) => ({ name: `c${at}`, type, keyPosition: at + 1 }));
    const table = { kind: "table", hasRowid, columns } as unknown as Table;
    return isRowidAlias(table, table.columns[0]!);
  };
  equal(isAlias(true, "integer"), true);
  equal(isAlias(true, "INTEGER", "INTEGER"), false);
  equal(isAlias(true, "INT"), false);
  equal(isAlias(false, "INTEGER"), false);
});
