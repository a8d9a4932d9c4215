import { deepStrictEqual, notStrictEqual, strictEqual } from "node:assert/strict";
import { replacing } from "../../core/base/replacing.ts";
import { AS_ROWS } from "../../core/base/settings.ts";
import { TableNeeded } from "../../net/protocols/mysql/sql/table_facts.ts";
import { KnownTables } from "../../net/protocols/mysql/tables/known_tables.ts";
import { WireNode } from "../dqlite/wire_node.ts";

Deno.test("a schema change through another protocol invalidates a cached table, and other writes do not", async () => {
  await using wire = await WireNode.start({});
  const { node } = wire;
  await node.createDatabase("shop", true, 10_000);
  const write = (...texts: readonly string[]): Promise<unknown> => {
    const statements = texts.map((sql) => ({ sql, parameters: [] }));
    return node.write({ database: "shop", kind: "batch", statements, timeoutMs: 10_000, ...AS_ROWS });
  };
  let queryCount = 0;
  const counting = replacing(node, {
    query(request) {
      queryCount++;
      return node.query(request);
    },
  });
  const declared = async (tables = new KnownTables(counting)): Promise<string> =>
    await tables.withTables(() => {
      const facts = tables.get("shop", "t");
      if (facts === undefined) throw new TableNeeded("shop", "t");
      return facts.columns[0]!.declared;
    });

  await write("CREATE TABLE t (a decimal(5,1))");
  const index = node.schemaIndex("shop");
  notStrictEqual(index, null);
  // Growing the file rewrites page 1.
  await write("INSERT INTO t VALUES (zeroblob(100000))");
  strictEqual(node.schemaIndex("shop"), index);
  strictEqual(await declared(), "decimal(5,1)");
  await write("DROP TABLE t", "CREATE TABLE t (a decimal(9,4))");
  queryCount = 0;
  strictEqual(await declared(), "decimal(9,4)");

  const perReload = queryCount;
  await write("DROP TABLE t", "CREATE TABLE t (a decimal(7,2))");
  deepStrictEqual(await Promise.all([declared(), declared()]), ["decimal(7,2)", "decimal(7,2)"]);
  strictEqual(queryCount, 2 * perReload, "concurrent connections share one reload");
});
