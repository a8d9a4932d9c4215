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
  rename_first: keeps([
    "ALTER TABLE author RENAME TO old",
    create("author"),
    same("author"),
    "DROP TABLE old",
  ]),
  filtered: drops(swap("n", `${copy("n")} WHERE id = 1`), "1:1:a1 2:1:a2 / 1"),
  filtered_rows: drops(
    swap("n", "INSERT INTO n VALUES (1, 'Ann', 'A@x'), (5, 'Ed', '')"),
    "1:1:a1 2:1:a2 / 1",
  ),
  filtered_then_counted: drops([...swap("n", `${copy("n")} WHERE id = 1`), COUNT_BOOKS], "1:1:a1 2:1:a2 / 1"),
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
  rows_then_book: drops([...swap("n", same("n")), NEW_BOOK], "1:1:a1 2:1:a2 3:2:b1 4:1:c1 / 1"),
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
  plain_reset: drops(RESET),
  swap_named: drops(swap("author_new", others("author_new"))),
  swap_staging: drops([...swap("staging", others("staging")), NEW_BOOK], "1:1:c1 / null"),
  swap_filtered_by_old: {
    ...drops(swap("n", "INSERT INTO n SELECT * FROM import WHERE name NOT IN (SELECT name FROM author)")),
    before: IMPORT,
  },
  swap_after_empty_copy: drops(swap("n", `${copy("n")} WHERE 0`, others("n"))),
  swap_after_emptied_copy: drops(swap("n", copy("n"), "DELETE FROM n", others("n"))),
  partly_others: drops(
    swap("n", `${copy("n")} WHERE id = 2`, "INSERT INTO n VALUES (1, 'Cy', 'c@x')"),
    "3:2:b1 / null",
  ),
  partly_others_later: drops(
    [...swap("n", `${copy("n")} WHERE id = 2`), "REPLACE INTO author VALUES (1, 'Cy', 'c@x')"],
    "3:2:b1 / null",
  ),
  staging_copied_back: drops([
    `${BACKUP} WHERE 0`,
    others("b"),
    DROP,
    create("author"),
    "INSERT INTO author SELECT * FROM b",
  ]),
  import_into_empty_copy: {
    ...drops(swap("n", `${copy("n")} WHERE 0`, "INSERT INTO n SELECT * FROM import")),
    before: IMPORT,
  },
  history_reset: drops(["INSERT INTO log SELECT 'removed ' || name FROM author", ...RESET]),
  archive_reset: drops([BACKUP, ...RESET]),
  archive_reset_then_book: drops([BACKUP, ...RESET, NEW_BOOK], "1:1:c1 / null"),
  archive_reset_empty: drops([BACKUP, DROP, create("author")]),
  archive_counted_reset: drops([BACKUP, DROP, COUNT_BOOKS, ...RESET.slice(1)]),
  archive_drop: drops([BACKUP, DROP]),
  empty_copy_reset: drops([`${BACKUP} WHERE 0`, ...RESET]),
  group_concat_reset: drops(["INSERT INTO log SELECT group_concat(name) FROM author", ...RESET]),
  count_reset: drops(["INSERT INTO log SELECT printf('%d rows', count(*)) FROM author", ...RESET]),
  seed_reset: drops([create("author2"), "INSERT INTO author2 VALUES (9, 'Z', 'z')", ...RESET]),
  looked_up_drop: drops(["INSERT INTO log VALUES ((SELECT name FROM author WHERE id = 1))", DROP]),
  old_backup_drop: { ...drops([DROP, COUNT_BOOKS]), before: [BACKUP] },
  old_backup_plain_drop: { ...drops([DROP]), before: [BACKUP] },
  old_backup_reset: {
    ...drops([DROP, create("author"), same("author")]),
    before: [BACKUP],
  },
};

const CY = "INSERT INTO n VALUES (2, 'Cy', 'c@x')";
const ANN = "SELECT * FROM author WHERE id = 1";
const TO_N = [DROP, rename("n")];
const UNIQUE_NAME = "CREATE TABLE n (id INTEGER PRIMARY KEY, name UNIQUE ON CONFLICT REPLACE, email)";

/** In each of these, the new table lacks one of the old rows, although it has the referenced keys. */
const FALSE_COPIES: Readonly<Record<string, string[]>> = {
  rolled_back: swap("n", "SAVEPOINT s", copy("n"), "ROLLBACK TO s", "RELEASE s", others("n")),
  other_target: [BACKUP, ...swap("n", others("n"))],
  dropped_target: [create("n"), copy("n"), "DROP TABLE n", ...swap("n", others("n"))],
  renamed_target: [create("n"), copy("n"), "ALTER TABLE n RENAME TO m", ...swap("n", others("n"))],
  existing_backup: [
    create("n"),
    others("n"),
    "CREATE TABLE IF NOT EXISTS n AS SELECT * FROM author",
    ...TO_N,
  ],
  row_deleted: swap("n", copy("n"), "DELETE FROM n WHERE id = 2", CY),
  row_deleted_after_drop: [create("n"), copy("n"), DROP, "DELETE FROM n WHERE id = 2", CY, rename("n")],
  row_deleted_by_trigger: swap(
    "n",
    copy("n"),
    `CREATE TRIGGER t AFTER INSERT ON log BEGIN DELETE FROM n WHERE id = 2; ${CY}; END`,
    "INSERT INTO log VALUES (1)",
    "DROP TRIGGER t",
  ),
  row_replaced: swap("n", copy("n"), CY.replace("INSERT", "REPLACE")),
  row_upserted_away: swap("n", copy("n"), "UPDATE OR REPLACE n SET id = 1 WHERE id = 2", CY),
  key_freed: swap("n", copy("n"), "UPDATE n SET id = 9 WHERE id = 2", CY),
  rows_merged: [
    UNIQUE_NAME,
    "INSERT INTO n SELECT id, 'same', email FROM author ORDER BY id DESC",
    CY,
    ...TO_N,
  ],
  rows_ignored: swap("n", CY, "INSERT OR IGNORE INTO n SELECT * FROM author"),
  twice_replacing: swap("n", `REPLACE INTO n ${ANN}`, `REPLACE INTO n ${ANN}`, CY),
  twice_renumbered: swap("n", ...[1, 2].map((id) => `INSERT INTO n SELECT ${id}, name, email FROM (${ANN})`)),
  twice_in_union: swap("n", `INSERT INTO n ${ANN} UNION ALL SELECT 2, name, email FROM (${ANN})`),
  twice_in_join: swap("n", "INSERT INTO n SELECT b.id, a.name, '' FROM author a, author b WHERE a.id = 1"),
  keys_omitted: swap("n", "INSERT INTO n (name, email) SELECT name, email FROM author ORDER BY id DESC"),
  source_changed: swap("n", copy("n"), "REPLACE INTO author VALUES (7, 'Ed', '')"),
  backup_partly_back: [
    BACKUP,
    DROP,
    create("author"),
    "INSERT INTO author SELECT * FROM b WHERE id = 1",
    CY.replace(" n ", " author "),
  ],
  temporary_namesake: [
    "CREATE TEMP TABLE author (id, name, email)",
    others("temp.author"),
    create("n"),
    copy("n"),
    "DROP TABLE temp.author",
    ...TO_N,
  ],
};

export const REBUILD_CASES: Readonly<Record<string, RebuildCase>> = {
  ...REBUILDS,
  ...REPLACEMENTS,
  ...Object.fromEntries(
    Object.entries(FALSE_COPIES).map(([name, script]) => [name, drops(script, "a failure")]),
  ),
  restored_notes: keeps([
    "CREATE TABLE notes AS SELECT * FROM note",
    ...swap("n", copy("n")),
    "INSERT INTO note SELECT * FROM notes",
  ]),
  in_parts: keeps(swap("n", `INSERT INTO n ${ANN}`, `${copy("n")} WHERE id > 1`)),
  copied_again: keeps(swap("n", copy("n"), "DELETE FROM n", copy("n"))),
  drop_rolled_back: keeps(["SAVEPOINT s", DROP, "ROLLBACK TO s", "RELEASE s"]),
  emptied_first: drops(["DELETE FROM author", ...RESET]),
  children_emptied_later: drops([
    DROP,
    "DROP TABLE book",
    "DROP TABLE note",
    ...SCHEMA.slice(0, 3),
    "INSERT INTO note VALUES (NULL, '')",
  ]),
};

/** The cases that succeed in one transaction. All others fail, and change no referring row. */
export const ACCEPTED: readonly string[] = [
  "plain",
  "sequence",
  "logged",
  "existing_target",
  "backup_back",
  "backup_changed_back",
  "temporary_back",
  "quoted",
  "transformed",
  "transformed_and_added",
  "twice_with_seed",
  "savepoint",
  "rebuilt_then_upsert",
  "rebuilt_then_replace",
  "rebuilt_then_reseeded",
  "rebuilt_then_book",
  "copied_then_updated",
  "in_parts",
  "copied_again",
  "drop_rolled_back",
  "emptied_first",
  "children_emptied_later",
];
