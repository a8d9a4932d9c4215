import { deepEqual, equal } from "node:assert/strict";
import { DatabaseSync } from "node:sqlite";
import { explainIn, type Sqlite, textQueryOf } from "../../../../net/client/native/native_sqlite.ts";
import { referencesTo } from "../../../sql_text/table_references.ts";
import { CopyFinder } from "./copy_finder.ts";
import { RowSample } from "./row_sample.ts";
import { nameOf, TableCatalog } from "./table_catalog.ts";

function open() {
  const db = new DatabaseSync(":memory:") as unknown as Sqlite;
  const queries: string[] = [];
  const catalog = new TableCatalog((sql, parameters) => {
    queries.push(sql);
    return textQueryOf(db)(sql, parameters);
  }, explainIn(db));
  const finder = new CopyFinder(catalog);
  const add = (name: string, type = "INTEGER") =>
    db.exec(`CREATE TABLE ${name} (id ${type}, name); INSERT INTO ${name} VALUES (1, 'x'), (2, 'y')`);
  const copiesOf = (table: string) =>
    finder.find(new RowSample(catalog, table, ["id"]), catalog.tables().filter((each) => each !== table)).map(
      ({ table }) => nameOf(table),
    );
  return { db, queries, catalog, finder, add, copiesOf };
}

Deno.test("CopyFinder reads each similar table once, until it changes", () => {
  const { db, queries, finder, add, copiesOf } = open();
  for (const name of ["a", "b", "c"]) add(name);
  deepEqual(copiesOf("main.a"), ["b", "c"]);
  queries.length = 0;
  deepEqual(copiesOf("main.b"), ["a", "c"]);
  deepEqual(queries.filter((sql) => sql.includes('"c"')), []);
  db.exec("UPDATE c SET id = 3 - id");
  finder.forget("main.c");
  deepEqual(copiesOf("main.b"), ["a"]);
});

Deno.test("CopyFinder compares keys of different types as SQLite does", () => {
  const { db, add, copiesOf } = open();
  add("a");
  add("typed", "TEXT");
  add("untyped", "");
  db.exec("UPDATE untyped SET id = CAST(id AS TEXT)");
  deepEqual(copiesOf("main.a"), ["typed"]);
});

Deno.test("referencesTo() finds a parent however its name is written", () => {
  const { db, catalog } = open();
  const names = ['a"b', "a'b", "a`b", "é_%", "x".repeat(60_000)];
  for (const [at, name] of names.entries()) {
    const quote = /["'`]/.exec(name)?.[0] ?? '"';
    db.exec(`CREATE TABLE c${at} (p references ${quote}P${name.replace(quote, quote + quote)}${quote})`);
    equal(referencesTo(catalog.query, `p${name}`)[0]?.child, `c${at}`);
  }
});
