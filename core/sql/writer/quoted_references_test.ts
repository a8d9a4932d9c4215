import { deepStrictEqual, throws } from "node:assert/strict";
import { SqlDatabase } from "../../../tests/support/sql_database.ts";
import { ENGINE_NAMES } from "../engine.ts";

const SCHEMA = [
  "CREATE TABLE person (id INTEGER PRIMARY KEY, email, name)",
  "CREATE TABLE other (name)",
  "INSERT INTO person VALUES (1, 'a@x', 'Ann')",
  "INSERT INTO other VALUES ('Bo')",
  'CREATE VIEW imported AS SELECT "name", "a string" FROM other',
];
const DROP = 'ALTER TABLE person DROP COLUMN "email"';
const VIEW = 'CREATE VIEW v AS SELECT "Email" FROM "person"';
const TRIGGER = 'TRIGGER g AFTER INSERT ON other BEGIN INSERT INTO other SELECT "email" FROM person; END';
const NESTED = [
  "CREATE VIEW everyone AS SELECT * FROM person",
  'CREATE VIEW v AS SELECT "email" FROM everyone',
];

const REPLACE = ["DROP VIEW v", 'CREATE VIEW v AS SELECT "name" FROM "person"'];

/** Each batch would use or commit a name that has become a string. */
const REJECTED: readonly (readonly string[])[] = [
  [VIEW, DROP],
  [VIEW, "alter table main.[person] drop EMAIL;"],
  [VIEW, "PRAGMA legacy_alter_table = ON", DROP],
  [`CREATE ${TRIGGER}`, DROP],
  [`CREATE TEMP ${TRIGGER}`, DROP],
  [...NESTED, DROP],
  [...NESTED, "ALTER TABLE person RENAME email TO address"],
  [VIEW, DROP, "ALTER TABLE person RENAME name TO title"],
  [VIEW, DROP, "DROP VIEW v", VIEW],
  [VIEW, VIEW.replace("v", "w"), DROP, ...REPLACE],
  [VIEW, "CREATE VIEW w AS SELECT 1 FROM v", DROP, "INSERT INTO other SELECT count(*) FROM w", ...REPLACE],
  [`CREATE ${TRIGGER}`, DROP, "INSERT INTO other VALUES (1)", "DROP TRIGGER g"],
];

/** SQLite 3.55 rejects these itself, at the first ALTER TABLE. */
const ACCEPTED: readonly (readonly string[])[] = [
  [VIEW, DROP, "INSERT INTO other SELECT name FROM imported", ...REPLACE, "SELECT * FROM v"],
  [VIEW, DROP, "ALTER TABLE person ADD email TEXT"],
  [
    'CREATE VIEW v AS SELECT "email", "name", \'email\' FROM person',
    DROP,
    "ALTER TABLE person DROP name",
    "DROP VIEW v",
  ],
  [`CREATE ${TRIGGER}`, DROP, "UPDATE person SET name = 'Cy'", "DROP TRIGGER g"],
  [`CREATE ${TRIGGER}`, DROP, "DROP TABLE other"],
];

for (const engine of ENGINE_NAMES) {
  Deno.test(`${engine}: ALTER TABLE never turns a quoted column name into a string`, async () => {
    const database = await SqlDatabase.open({ engine });
    database.batch(SCHEMA);
    for (const statements of REJECTED) {
      throws(() => database.batch([...statements]), /no such column: "email"; change/i, statements.join());
    }
    for (const statements of ACCEPTED) {
      const run = () => database.batch([...statements], { isDry: true });
      if (engine === "wa-sqlite") run();
      else throws(run, /no such column: "email"; change or drop that \w+ first$/i);
    }
    database.batch([VIEW, ...REPLACE, DROP, "SELECT * FROM v"], { isDry: true });
    database.execute(VIEW);
    throws(() => database.execute(DROP), /error in view v after drop column/);
    database.execute("ALTER TABLE person RENAME email TO address");
    database.execute("ALTER TABLE person DROP name");
    deepStrictEqual(await database.rows("SELECT * FROM person, v, imported"), [[
      1,
      "a@x",
      "a@x",
      "Bo",
      "a string",
    ]]);
    database.close();
  });
}
