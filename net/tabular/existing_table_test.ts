import assert from "node:assert/strict";
import { memoryFile } from "../../tests/support/memory_file.ts";
import { failure } from "../../tests/support/scripted_node.ts";
import { SqliteNode } from "../../tests/support/sqlite_node.ts";
import { connect } from "../client/mod.ts";
import { importRows } from "./import_rows.ts";
import { inspectFile } from "./inspect_file.ts";
import type { ReadOptions } from "./tabular_types.ts";
import { readTable } from "./target_table.ts";

/**
 * Creates table `t` with this definition and loads a file into it. Returns the import's notes and the values
 * of column `v` as SQL literals.
 */
async function load(definition: string, content: string, options: ReadOptions = {}) {
  await using node = new SqliteNode();
  const database = connect(node.url).database("main");
  await database.execute(`CREATE TABLE t ${definition}`);
  const file = memoryFile(content, /^[[{]/.test(content) ? "t.json" : "t.csv");
  const plan = await inspectFile(file, { ...options, target: await readTable(database, "t", {}) });
  const { notes } = await importRows(database, "t", file, plan);
  const { rows } = await database.query("SELECT quote(v) FROM t", [], { rows: "arrays" });
  return { values: rows.join(" "), notes: [...plan.notes, ...notes].join("\n") };
}

const cells = (type: string, values: readonly string[], options?: ReadOptions) =>
  load(`(id, v ${type})`, `id,v\n${values.map((value, i) => `${i},${value}\n`).join("")}`, options);

Deno.test("a TEXT column stores cells as written, without questions", async () => {
  for (const value of ["01/02/2024", "1.250", "0049", "x'00'", "true", "1e5", "2024.1.3"]) {
    assert.equal((await cells("VARCHAR(20)", [value])).values, `'${value.replaceAll("'", "''")}'`);
  }
  const dates = await cells("TEXT", ["31.12.2024"]);
  assert.equal(dates.values, "'31.12.2024'");
  assert.match(dates.notes, /stored as written.*--type v=date/);
  assert.equal((await cells("TEXT", ["31.12.2024"], { types: { v: "date" } })).values, "'2024-12-31'");
  assert.equal((await cells("TEXT", ["01/02/2024"], { dates: "mdy" })).values, "'2024-01-02'");
  assert.equal((await load("(v TEXT)", '[{"v":1.50},{"v":true}]')).values, "'1.50' 'true'");
});

Deno.test("a BLOB column reads blob literals, and reports other text", async () => {
  assert.deepEqual(await cells("BLOB", ["x'00ff'", "X''", "\\x0a"]), {
    values: "X'00FF' X'' X'0A'",
    notes: "",
  });
  assert.match((await cells("BLOB", ["x'0'"])).notes, /line 2 has "x'0'", which is stored as text/);
  await assert.rejects(cells("BLOB", ["abc"], { types: { v: "blob" } }), /line 2: "abc" is not a blob/);
});

Deno.test("a BOOLEAN column reads true and false, and rejects other text", async () => {
  assert.equal(
    (await cells("BOOLEAN", ["true", "FALSE", "t", "no", "1", "", '""'])).values,
    "1 0 1 0 1 NULL NULL",
  );
  await assert.rejects(
    cells("BOOL", ["true", "maybe"]),
    /holds true, false or numbers, but line 3 has "maybe"/,
  );
});

Deno.test("a numeric column reads infinity and long integers but rejects dates and addresses", async () => {
  assert.match((await cells("REAL", ["Inf", "-Inf", "2.5"])).values, /^9\.0e\+999 -9\.0e\+999 2\.5$/);
  assert.equal((await cells("INTEGER", ["9007199254740993", "1.5"])).values, "9007199254740993 1.5");
  await assert.rejects(cells("INTEGER", ["2024-01-31"]), /holds numbers, but line 2 has "2024-01-31"/);
  await assert.rejects(cells("INTEGER", ["192.168.100.200"]), /may be an IP address/);
  await assert.rejects(cells("INTEGER", ["1.250"]), /may be 1250/);
  await assert.rejects(load("(id, v REAL)", "id;v\n1;1.250\n"), /may be 1250/);
});

Deno.test("values that a column converts or cannot convert are reported", async () => {
  assert.match(
    (await cells("UUID", ["a1", "0049"])).notes,
    /line 3 has "0049", which SQLite converts to a number/,
  );
  assert.match((await cells("DECIMAL", ["1.5", "n/a"])).notes, /line 3 has "n\/a", which is stored as text/);
  assert.match((await cells("REAL", ["9007199254740993"])).notes, /may round/);
  assert.match(
    (await load("(v INTEGER)", '[{"v":1},\n{"v":"x"}]')).notes,
    /line 2 has "x", which is stored as text/,
  );
  const dates = await cells("DATE", ["31.12.2024"]);
  assert.equal(dates.values, "'2024-12-31'");
  assert.match(dates.notes, /stored as the date 2024-12-31/);
  assert.match((await cells("DATE", ["31.12.2024", "soon"])).notes, /line 3 has "soon", which is not a date/);
});

Deno.test("a column without a type keeps the storage class of each cell", async () => {
  assert.equal(
    (await cells("", ["1", "2.0", '"3"', "a", "x'00'", '""', "31.12.2024"])).values,
    "1 2.0 '3' 'a' X'00' '' '31.12.2024'",
  );
  assert.equal((await cells("", ["01234", "12345"])).values, "'01234' '12345'");
  assert.equal((await cells("", ["1.10", "2", "beta"])).values, "'1.10' '2' 'beta'");
  assert.match((await cells("", ["1.10", "2"])).notes, /line 2 has "1.10", which is stored as a number/);
  assert.equal((await load("(id, v)", '"id","v"\n"1","2"\n')).values, "2");
  assert.equal((await load("(id ANY, v ANY) STRICT", 'id,v\n1,"2"\n2,2\n')).values, "'2' 2");
});

Deno.test("generated columns are skipped, and NOT NULL columns use their defaults", async () => {
  for (const content of ["a,v\n2,9\n", '[{"a":2,"v":9}]']) {
    const { values, notes } = await load("(a INTEGER, v AS (a * 2))", content);
    assert.equal(values, "4");
    assert.match(notes, /"v": it is generated/);
  }
  for (const fallback of ["'new'", '"new"', "new", "('n' || 'ew')"]) {
    const { values, notes } = await cells(`TEXT NOT NULL DEFAULT ${fallback}`, ["", "x"]);
    assert.equal(values, "'new' 'x'");
    assert.match(notes, /1 missing value gets the default/);
  }
  assert.equal((await cells("TEXT DEFAULT 'new'", [""])).values, "NULL");
});

Deno.test("rows that the table ignores are reported", async () => {
  assert.match(
    (await cells("TEXT UNIQUE ON CONFLICT IGNORE", ["a", "a", "b"])).notes,
    /1 of 3 rows were ignored/,
  );
});

Deno.test("the table's columns decide the header and the delimiter", async () => {
  assert.equal((await load("(v TEXT)", "v\nred|green\nOlsen, Mira\n")).values, "'red|green' 'Olsen, Mira'");
  assert.equal((await load('(v, "2019", "2020")', "v,2019,2020\n1,2,3\n")).values, "1");
  assert.equal((await load("(id, v)", "1,a\n2,b\n")).values, "'a' 'b'");
  assert.equal((await load("(v TEXT NOT NULL)", "v\na\n\nb\n")).values, "'a' 'b'");
  assert.equal((await load("(id, v)", "id,v\r\n1,a\r\n,\r\n")).values, "'a'");
  assert.equal((await load("(v)", "[]")).values, "");
});

Deno.test("an INTEGER column accepts the full 64-bit range", async () => {
  const limits = ["-9223372036854775808", "9223372036854775807"];
  assert.equal((await cells("INTEGER", limits)).values, limits.join(" "));
  await assert.rejects(cells("INTEGER", ["9223372036854775808"]), /holds numbers/);
});

Deno.test("an offset in whole hours is converted", async () => {
  const { values } = await cells("DATETIME", [
    "2024-01-02 03:04:05.123+00",
    "2024-01-02T03:04-05",
    "31.12.2024 03:04 +14",
  ]);
  assert.equal(values, "'2024-01-02 03:04:05.123+00:00' '2024-01-02 03:04-05:00' '2024-12-31 03:04+14:00'");
  assert.equal((await cells("DATETIME", ["2024-01-02 09:00-17"])).values, "'2024-01-02 09:00-17'");
});

Deno.test("a long decimal is reported as rounded, not as text", async () => {
  const values = ["1.5", "12345678901234.123456"];
  assert.match((await cells("DECIMAL", values)).notes, /^.*converts to a number.* and may round$/);
  assert.match((await cells("DECIMAL", [...values, "1'000"])).notes, /"1'000", which is stored as text/);
});

Deno.test("an import that is too large reports the node's own limit", async () => {
  await using node = new SqliteNode();
  const database = connect(node.url).database("main");
  await database.execute("CREATE TABLE t (v)");
  const file = memoryFile("v\n1\n", "t.csv");
  const plan = await inspectFile(file, { target: await readTable(database, "t", {}) });
  const { script } = node;
  node.script = (request) =>
    request.path.includes("/batch")
      ? failure("transaction_too_large", { message: "more than 4096 bytes" }, 400)
      : script(request, node);
  await assert.rejects(importRows(database, "t", file, plan), /more than 4096 bytes.*split the file/);
});

Deno.test("two spellings of one number need a type only if the column could keep both", async () => {
  await assert.rejects(cells("", ["1.1", "1.10"]), /"1.10", which are the same number/);
  assert.equal((await cells("", ["1.1", "1.10"], { types: { v: "text" } })).values, "'1.1' '1.10'");
  assert.equal((await cells("", ["3", "3.0"])).values, "3 3.0");
  assert.equal((await cells("REAL", ["1.1", "1.10"])).values, "1.1 1.1");
});
