/** Tests the sqlite3 dot commands that scripts use to format and redirect results. */
import assert from "node:assert/strict";
import { shell } from "../../../tests/support/piped_shell.ts";
import { SqliteNode } from "../../../tests/support/sqlite_node.ts";

async function withShell(
  run: (
    shell: (input: string) => Promise<{ code: number; out: string; err: string }>,
    directory: string,
  ) => Promise<void>,
): Promise<void> {
  await using node = new SqliteNode();
  const directory = await Deno.makeTempDir();
  try {
    await run((input) => shell(node, input), directory);
  } finally {
    await Deno.remove(directory, { recursive: true });
  }
}

Deno.test("output modes match sqlite3", async () => {
  await withShell(async (shell) => {
    const query = "SELECT 1 AS a, 'x|<' AS b, NULL AS c;";
    const forms: [string, string][] = [
      [
        ".mode box",
        "┌───┬─────┬──────┐\n│ a │ b   │ c    │\n├───┼─────┼──────┤\n│ 1 │ x|< │ NULL │\n└───┴─────┴──────┘\n",
      ],
      [".mode markdown", "| a | b    | c    |\n|--:|------|------|\n| 1 | x\\|< | NULL |\n"],
      [".mode insert t", `INSERT INTO "t"("a","b","c") VALUES(1,'x|<',NULL);\n`],
      [".mode quote", "'a','b','c'\n1,'x|<',NULL\n"],
      [".mode tabs", "a\tb\tc\n1\tx|<\t\n"],
      [".separator ;\n.nullvalue -", "a;b;c\n1;x|<;-\n"],
      [".headers off\n.mode html", "<TR><TD>1</TD>\n<TD>x|&lt;</TD>\n<TD></TD>\n</TR>\n"],
      [".mode column\n.width 3 -5", "a        b  c\n---  -----  ----\n1      x|<  NULL\n"],
    ];
    await shell("CREATE TABLE any (a);");
    for (const [commands, expected] of forms) {
      assert.deepEqual(await shell(`${commands}\n${query}`), { code: 0, out: expected, err: "" }, commands);
    }
  });
});

Deno.test("results can be redirected to files and back to the screen", async () => {
  await withShell(async (shell, directory) => {
    const { out, err } = await shell(`CREATE TABLE t (a);
.headers off
.once ${directory}/once
.mode csv
SELECT 1, 'a,b';
SELECT 2;
.output ${directory}/all
SELECT 3;
.print four
.output
SELECT 5;`);
    assert.deepEqual([out, err], ["2\n5\n", ""]);
    assert.equal(await Deno.readTextFile(`${directory}/once`), '1,"a,b"\n');
    assert.equal(await Deno.readTextFile(`${directory}/all`), "3\nfour\n");
  });
});

Deno.test(".import creates a table from the header, and appends by position as sqlite3 does", async () => {
  await withShell(async (shell, directory) => {
    const file = `${directory}/people.csv`;
    await Deno.writeTextFile(file, "id,name\n1,Zoë\n2,Ann\n");
    assert.equal((await shell(`.import --csv ${file} people`)).code, 0);
    const rejected = await shell(`.import ${file} people`);
    assert.match(rejected.err, /line 1 has "id".*if the first row is a header, use \.import --skip 1/);
    await Deno.writeTextFile(file, "nr,called\n3,Bo\n");
    const added = await shell(`.import --csv --skip 1 ${file} people\nSELECT * FROM people;`);
    assert.deepEqual(added, { code: 0, out: "id|name\n1|Zoë\n2|Ann\n3|Bo\n", err: "" });
    await Deno.writeTextFile(file, "day\n01/02/2024\n");
    assert.match((await shell(`.import ${file} days`)).err, /use --dates dmy/);
    assert.equal(
      (await shell(`.import --dates mdy ${file} days\nSELECT * FROM days;`)).out,
      "day\n2024-01-02\n",
    );
  });
});

Deno.test("scripts continue after .bail off, set exit codes, and report unsupported commands", async () => {
  await withShell(async (shell) => {
    const script =
      "CREATE TABLE t (a);\n.bail off\nSELECT nope;\n.excel\n.changes on\nINSERT INTO t VALUES (1), (2);\n";
    const result = await shell(script);
    assert.equal(result.code, 1);
    assert.equal(result.out, "changes: 2   total_changes: 2\n");
    assert.match(result.err, /no such column: nope[^]*\.excel is not supported: use \.mode spreadsheet/);
    assert.equal((await shell(".exit 3\nSELECT nope;")).code, 3);
  });
});
