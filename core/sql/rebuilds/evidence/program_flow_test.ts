import { deepEqual } from "node:assert/strict";
import { DatabaseSync } from "node:sqlite";
import { explainIn, type Sqlite, textQueryOf } from "../../../../net/client/native/native_sqlite.ts";
import { nameOf, TableCatalog } from "./table_catalog.ts";

function open() {
  const db = new DatabaseSync(":memory:");
  db.exec(
    `CREATE TABLE p (id INTEGER PRIMARY KEY, a UNIQUE, b); CREATE TABLE q (id INTEGER PRIMARY KEY, a, b);
    CREATE TABLE n (id INTEGER PRIMARY KEY, a, b); CREATE TABLE c (p REFERENCES p);
    CREATE VIEW v AS SELECT * FROM p ORDER BY b;
    CREATE TRIGGER t AFTER UPDATE ON q BEGIN INSERT INTO n VALUES (NULL, new.a, 0); END`,
  );
  const sqlite = db as unknown as Sqlite;
  return {
    catalog: new TableCatalog(textQueryOf(sqlite), explainIn(sqlite)),
    [Symbol.dispose]: () => db.close(),
  };
}

Deno.test("flowOf() finds the tables whose values a statement stores, but not those that only filter", () => {
  using db = open();
  const cases = {
    "INSERT INTO n SELECT * FROM p": "p",
    "INSERT INTO n SELECT NULL, hex(b), 0 FROM v": "p",
    "INSERT INTO n VALUES (1, (SELECT upper(a) FROM p WHERE id = 1), 0)": "p",
    "INSERT INTO n SELECT NULL, printf('%s %s', 'x', b), 0 FROM p": "p",
    "INSERT INTO n SELECT NULL, CASE WHEN id > 1 THEN b ELSE 'x' END, 0 FROM p": "p",
    "INSERT INTO n SELECT NULL, coalesce(b, 'x') || '!', 0 FROM p ORDER BY random()": "p",
    "INSERT INTO n SELECT NULL, b, count(*) FROM p GROUP BY b": "p",
    "INSERT INTO n SELECT NULL, b, row_number() OVER (ORDER BY b) FROM p": "p",
    "INSERT INTO n SELECT NULL, value, 0 FROM json_each((SELECT json_group_array(b) FROM p))": "p",
    "WITH w AS MATERIALIZED (SELECT b FROM p) INSERT INTO n SELECT NULL, b, 0 FROM w": "p",
    "INSERT INTO n SELECT * FROM p UNION SELECT * FROM q": "p q",
    "INSERT INTO n SELECT * FROM p UNION ALL VALUES (0, 'x', 'y')": "p",
    "UPDATE n SET a = p.b FROM p WHERE p.id = n.id": "p",
    "UPDATE q SET a = 1": "q",
    "CREATE TABLE m AS SELECT b FROM p": "p",
    "INSERT INTO n VALUES (1, 2, 3)": "",
    "INSERT INTO n SELECT NULL, printf('%d', count(*)), max(b) FROM p": "",
    "INSERT INTO n SELECT id, upper(a), b FROM q WHERE a NOT IN (SELECT b FROM p)": "q",
    "INSERT INTO n SELECT id, printf('%s', a), b FROM q WHERE EXISTS (SELECT 1 FROM p WHERE lower(p.b) = q.b)":
      "q",
    "UPDATE n SET a = 1 WHERE id IN (SELECT id FROM p)": "",
  };
  for (const [sql, expected] of Object.entries(cases)) {
    const sources = db.catalog.flowOf({ sql }, "main.n")?.fills.get("main.n") ?? ["main.none"];
    deepEqual([...sources].map(nameOf).sort().join(" "), expected, sql);
  }
});

Deno.test("flowOf() does not count the search for deferred violations as a read", () => {
  using db = open();
  deepEqual([...db.catalog.flowOf({ sql: "INSERT INTO p SELECT * FROM q" })!.reads], ["main.q"]);
  deepEqual([...db.catalog.flowOf({ sql: "DELETE FROM p WHERE id = 1" })!.reads], ["main.c"]);
});
