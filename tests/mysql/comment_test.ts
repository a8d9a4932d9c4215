/** Tests that schema tools read back the comments and key types that they declared. */
import { deepStrictEqual, strictEqual } from "node:assert/strict";
import { withClient } from "./with_server.ts";

const GOLDEN = new URL("commented_schema_1.sql", import.meta.url);
const CREATE = [
  "CREATE TABLE `t` (",
  "  `id` bigint NOT NULL AUTO_INCREMENT COMMENT '(DC2Type:id)',",
  "  `a` int DEFAULT '1' COMMENT 'it''s */ \\\\ \\n é',",
  "  `b` text,",
  "  PRIMARY KEY (`id`),",
  "  UNIQUE KEY `k` (`a`,`id`) COMMENT 'key',",
  "  FULLTEXT KEY `f` (`b`) /*!50100 WITH PARSER `ngram` */",
  ") ENGINE=InnoDB DEFAULT CHARSET=utf8mb4 COMMENT='table'",
].join("\n");

Deno.test("comments and FULLTEXT keys are stored, copied and altered", async () => {
  await withClient(async (client) => {
    const read = async (columns: string, view: string, table: string): Promise<string> =>
      String(
        await client.rows(
          `SELECT ${columns} FROM information_schema.${view} WHERE table_name = '${table}' ORDER BY 1`,
        ),
      );
    await client.run(CREATE);
    const stored = await client.rows("SELECT sql FROM sqlite_schema WHERE tbl_name = 't' ORDER BY name");
    strictEqual(stored.map(([sql]) => `${sql};\n`).join(""), Deno.readTextFileSync(GOLDEN));
    await client.run("CREATE TABLE u LIKE t", "DROP TABLE t", "RENAME TABLE u TO t");
    deepStrictEqual(await client.rows("SHOW CREATE TABLE t"), [["t", CREATE]]);

    await client.run("CREATE TABLE u COMMENT 'copy' SELECT a FROM t");
    strictEqual(await read("column_comment", "columns", "u"), "it's */ \\ \n é");
    await client.run("ALTER TABLE u MODIFY a INT, COMMENT ''");
    strictEqual(
      await read("column_comment", "columns", "u") + await read("table_comment", "tables", "u"),
      "",
    );

    await client.run(
      "ALTER TABLE t DROP a, ADD c TEXT COMMENT 'c' FIRST, CHANGE b d TEXT COMMENT 'd', RENAME COLUMN id TO n",
      "CREATE FULLTEXT INDEX g ON t (c) COMMENT 'g'",
    );
    strictEqual(await read("column_name, column_comment", "columns", "t"), "c,c,d,d,n,(DC2Type:id)");
    strictEqual(
      await read("index_name, index_type, index_comment", "statistics", "t"),
      "PRIMARY,BTREE,,f,FULLTEXT,,g,FULLTEXT,g,k,BTREE,key",
    );
    await client.run("ALTER TABLE u COMMENT = 'new'");
    deepStrictEqual((await client.rows("SHOW TABLE STATUS")).map((row) => row.at(-1)), ["table", "new"]);
  });
});
