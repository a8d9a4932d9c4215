/** Scripts that drop a referenced table, and the rows that each is meant to leave. */

export const SCHEMA = [
  "CREATE TABLE author (id INTEGER PRIMARY KEY AUTOINCREMENT, name TEXT, email TEXT)",
  "CREATE TABLE book (id INTEGER PRIMARY KEY, author REFERENCES author ON DELETE CASCADE, title TEXT)",
  "CREATE TABLE note (author INTEGER REFERENCES author (id) ON DELETE SET NULL, body TEXT)",
  "CREATE TABLE log (line TEXT)",
  "INSERT INTO author VALUES (1, 'Ann', 'A@x'), (2, 'Bob', 'B@x')",
  "INSERT INTO book VALUES (1, 1, 'a1'), (2, 1, 'a2'), (3, 2, 'b1')",
  "INSERT INTO note VALUES (1, 'about Ann')",
];

/** Lists the referring rows on one line. */
export const STATE =
  `SELECT (SELECT ifnull(group_concat(id || ':' || author || ':' || title, ' '), '') FROM book)
  || ' / ' || (SELECT ifnull(author, 'null') FROM note)`;
export const KEPT = "1:1:a1 2:1:a2 3:2:b1 / 1";
const GONE = " / null";

export interface RebuildCase {
  /** Statements that ran earlier, on another connection. */
  readonly before?: readonly string[];
  readonly script: readonly string[];
  /** The value of `STATE` that the script is meant to leave. */
  readonly intended: string;
  /** Set if the script must fail even in one transaction, because its intent is unclear. */
  readonly fails?: true;
  /** Set if no copy shows, so that every entry point must run the actions. */
  readonly neverFails?: true;
}

const create = (name: string): string =>
  `CREATE TABLE ${name} (id INTEGER PRIMARY KEY AUTOINCREMENT, name TEXT NOT NULL, email TEXT)`;
const copy = (name: string): string => `INSERT INTO ${name} SELECT * FROM author`;
const transform = (name: string): string =>
  `INSERT INTO ${name} SELECT id, hex(name), hex(email) FROM author`;
const rename = (name: string): string => `ALTER TABLE ${name} RENAME TO author`;
const same = (name: string): string => `INSERT INTO ${name} VALUES (1, 'Ann', 'new1'), (2, 'Bob', 'new2')`;
const others = (name: string): string => `INSERT INTO ${name} VALUES (1, 'Cy', 'c@x'), (2, 'Di', 'd@x')`;
const DROP = "DROP TABLE author";
const swap = (name: string, ...fill: string[]): string[] => [create(name), ...fill, DROP, rename(name)];
const BACKUP = "CREATE TABLE b AS SELECT * FROM author";
const RESET = [DROP, create("author"), "INSERT INTO author (name) VALUES ('Cy')"];
const IMPORT = ["CREATE TABLE import (id, name, email)", others("import")];
const NEW_BOOK = "INSERT INTO book (author, title) VALUES (1, 'c1')";
const COUNT_BOOKS = "INSERT INTO log SELECT count(*) FROM book";

const keeps = (script: string[], before: string[] = []): RebuildCase => ({ script, before, intended: KEPT });
const drops = (script: string[], intended = GONE): RebuildCase => ({ script, intended });

const REBUILDS: Readonly<Record<string, RebuildCase>> = {
  plain: keeps(swap("n", copy("n"))),
  sequence: keeps(swap("n", copy("n"), "UPDATE sqlite_sequence SET seq = 100 WHERE name = 'n'")),
  logged: keeps(swap("n", copy("n"), "INSERT INTO log VALUES ('copied')")),
  existing_target: keeps([copy("pre"), DROP, rename("pre")], [create("pre")]),
  existing_rows: keeps([same("pre"), DROP, rename("pre")], [create("pre")]),
  rows_named: keeps(swap("author_new", same("author_new"))),
  rows_other_name: keeps(swap("migrated", same("migrated"))),
  rows_renamed_columns: keeps([
    "CREATE TABLE n (mail TEXT, full_name TEXT, id INTEGER PRIMARY KEY)",
    "INSERT INTO n VALUES ('x', ' ANN', 1), ('y', 'BOB', 2)",
    DROP,
    rename("n"),
  ]),
  rows_copied_back: keeps([
    create("n"),
    same("n"),
    DROP,
    create("author"),
    "INSERT INTO author SELECT * FROM n",
  ]),
  backup_back: keeps([BACKUP, DROP, create("author"), "INSERT INTO author SELECT * FROM b", "DROP TABLE b"]),
  backup_changed_back: keeps([
    BACKUP,
    DROP,
    create("author"),
    "UPDATE b SET name = hex(name), email = hex(email)",
    "SELECT count(*) FROM book",
    "INSERT INTO author SELECT * FROM b WHERE id = 1",
    "INSERT INTO author SELECT * FROM b WHERE id = 2",
  ]),
  backup_back_by_application: keeps([BACKUP, DROP, create("author"), same("author")]),
  temporary_back: keeps([
    "CREATE TEMP TABLE b AS SELECT * FROM author",
    DROP,
    create("author"),
    "INSERT INTO author SELECT * FROM b",
    "DROP TABLE b",
  ]),
  quoted: keeps([
    create("n"),
    "INSERT INTO 'n' SELECT * FROM 'author'",
    "DROP /* old */ TABLE 'author'",
    rename("n"),
  ]),
  transformed: keeps(swap("n", transform("n"))),
  transformed_and_added: keeps(swap("n", transform("n"), "INSERT INTO n VALUES (9, 'z', 'z')")),
  filtered_transformed_and_added: drops(
    swap("n", `${transform("n")} WHERE id = 1`, "INSERT INTO n VALUES (9, 'z', 'z')"),
    "1:1:a1 2:1:a2 / 1",
  ),
  joined: keeps(
    swap("n", "INSERT INTO n SELECT a.id, hex(name), line FROM author a, log"),
    ["INSERT INTO log VALUES ('default')"],
  ),
  twice_with_seed: keeps([
    ...swap("n", copy("n")),
    "INSERT INTO author VALUES (9, 'z', 'z')",
    ...swap("n", "INSERT INTO n SELECT id, replace(name, 'A', 'X'), replace(email, 'A', 'X') FROM author"),
  ]),
  counted_then_filtered: drops(
    [...swap("n", copy("n")), COUNT_BOOKS, ...swap("n", `${copy("n")} WHERE id = 1`)],
    "1:1:a1 2:1:a2 / 1",
  ),
  subqueries: keeps(swap(
    "fixed",
    ...[1, 2].map((id) =>
      `INSERT INTO fixed VALUES (${id}, (SELECT upper(name) FROM author WHERE id = ${id}), '')`
    ),
  )),
  trigger: keeps(swap(
    "n",
    "CREATE TRIGGER t AFTER UPDATE ON author BEGIN INSERT INTO n VALUES (new.id, new.name, ''); END",
    "UPDATE author SET id = id",
  )),
  json: keeps(swap(
    "n",
    "INSERT INTO n SELECT value->>0, value->>1, '' FROM json_each((SELECT json_group_array(json_array(id, name)) FROM author))",
  )),
  ids_then_update: keeps(swap(
    "n",
    "INSERT INTO n (id, name) SELECT DISTINCT author, '' FROM book",
    "UPDATE n SET name = a.name FROM author a WHERE a.id = n.id",
  )),
  savepoint: keeps(["SAVEPOINT s", ...swap("n", copy("n")), "RELEASE s"]),
  rename_first: {
    ...keeps(["ALTER TABLE author RENAME TO old", create("author"), same("author"), "DROP TABLE old"]),
    fails: true,
  },
  filtered: drops(swap("n", `${copy("n")} WHERE id = 1`), "1:1:a1 2:1:a2 / 1"),
  filtered_rows: drops(
    swap("n", "INSERT INTO n VALUES (1, 'Ann', 'A@x'), (5, 'Ed', '')"),
    "1:1:a1 2:1:a2 / 1",
  ),
  filtered_then_counted: {
    ...drops([...swap("n", `${copy("n")} WHERE id = 1`), COUNT_BOOKS], "1:1:a1 2:1:a2 / 1"),
    fails: true,
  },
  rebuilt_then_upsert: keeps([
    ...swap("n", copy("n")),
    "INSERT INTO author VALUES (2, 'Bo', 'bo@x') ON CONFLICT DO UPDATE SET name = 'Bo', email = 'bo@x'",
  ]),
  rebuilt_then_replace: drops(
    [...swap("n", copy("n")), "REPLACE INTO author VALUES (2, 'Di', 'd@x')"],
    "1:1:a1 2:1:a2 / 1",
  ),
  rebuilt_then_reseeded: drops(
    [
      ...swap("n", copy("n")),
      "DELETE FROM author WHERE id = 2",
      "INSERT INTO author VALUES (2, 'Di', 'd@x')",
    ],
    "1:1:a1 2:1:a2 / 1",
  ),
  rebuilt_then_book: drops([...swap("n", copy("n")), NEW_BOOK], "1:1:a1 2:1:a2 3:2:b1 4:1:c1 / 1"),
  rows_then_book: {
    ...drops([...swap("n", same("n")), NEW_BOOK], "1:1:a1 2:1:a2 3:2:b1 4:1:c1 / 1"),
    fails: true,
  },
  new_keys: drops([
    ...swap("author_new", "INSERT INTO author_new VALUES (11, 'Ann', ''), (12, 'Bob', '')"),
    "UPDATE book SET author = author + 10",
    "UPDATE note SET author = author + 10",
  ], "1:11:a1 2:11:a2 3:12:b1 / 11"),
  filtered_replace_back: drops(
    [BACKUP, DROP, create("author"), "REPLACE INTO author SELECT * FROM b WHERE id = 1"],
    "1:1:a1 2:1:a2 / 1",
  ),
  copied_then_updated: keeps(swap("n", copy("n"), "UPDATE n SET name = hex(name), email = hex(email)")),
  restored_children: keeps([
    "CREATE TABLE books AS SELECT * FROM book",
    ...swap("n", copy("n")),
    "INSERT INTO book SELECT * FROM books",
  ]),
};

const REPLACEMENTS: Readonly<Record<string, RebuildCase>> = {
  plain_reset: { ...drops(RESET), neverFails: true },
  swap_named: { ...drops(swap("author_new", others("author_new"))), fails: true },
  swap_staging: {
    ...drops([...swap("staging", others("staging")), NEW_BOOK], "1:1:c1 / null"),
    neverFails: true,
  },
  swap_filtered_by_old: {
    ...drops(swap("n", "INSERT INTO n SELECT * FROM import WHERE name NOT IN (SELECT name FROM author)")),
    before: IMPORT,
    neverFails: true,
  },
  swap_after_empty_copy: {
    ...drops(swap("n", `${copy("n")} WHERE 0`, others("n"))),
    fails: true,
  },
  swap_after_emptied_copy: { ...drops(swap("n", copy("n"), "DELETE FROM n", others("n"))), fails: true },
  partly_others: {
    ...drops(
      swap("n", `${copy("n")} WHERE id = 2`, "INSERT INTO n VALUES (1, 'Cy', 'c@x')"),
      "3:2:b1 / null",
    ),
    fails: true,
  },
  partly_others_later: {
    ...drops(
      [...swap("n", `${copy("n")} WHERE id = 2`), "REPLACE INTO author VALUES (1, 'Cy', 'c@x')"],
      "3:2:b1 / null",
    ),
    fails: true,
  },
  staging_copied_back: {
    ...drops([
      `${BACKUP} WHERE 0`,
      others("b"),
      DROP,
      create("author"),
      "INSERT INTO author SELECT * FROM b",
    ]),
    fails: true,
  },
  import_into_empty_copy: {
    ...drops(swap("n", `${copy("n")} WHERE 0`, "INSERT INTO n SELECT * FROM import")),
    before: IMPORT,
    fails: true,
  },
  history_reset: drops(["INSERT INTO log SELECT 'removed ' || name FROM author", ...RESET]),
  archive_reset: drops([BACKUP, ...RESET]),
  archive_reset_then_book: drops([BACKUP, ...RESET, NEW_BOOK], "1:1:c1 / null"),
  archive_reset_empty: drops([BACKUP, DROP, create("author")]),
  archive_counted_reset: { ...drops([BACKUP, DROP, COUNT_BOOKS, ...RESET.slice(1)]), fails: true },
  archive_drop: { ...drops([BACKUP, DROP]), fails: true },
  empty_copy_reset: drops([`${BACKUP} WHERE 0`, ...RESET]),
  group_concat_reset: drops(["INSERT INTO log SELECT group_concat(name) FROM author", ...RESET]),
  count_reset: drops(["INSERT INTO log SELECT printf('%d rows', count(*)) FROM author", ...RESET]),
  seed_reset: drops([create("author2"), "INSERT INTO author2 VALUES (9, 'Z', 'z')", ...RESET]),
  looked_up_drop: {
    ...drops(["INSERT INTO log VALUES ((SELECT name FROM author WHERE id = 1))", DROP]),
    neverFails: true,
  },
  old_backup_drop: { ...drops([DROP, COUNT_BOOKS]), before: [BACKUP], neverFails: true },
  old_backup_plain_drop: { ...drops([DROP]), before: [BACKUP], neverFails: true },
  old_backup_reset: {
    ...drops([DROP, create("author"), same("author")]),
    before: [BACKUP],
    neverFails: true,
  },
};

export const REBUILD_CASES: Readonly<Record<string, RebuildCase>> = { ...REBUILDS, ...REPLACEMENTS };
