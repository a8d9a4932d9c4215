/** A simulated cluster with history, and a way to compare whole databases. */
import type { Database } from "../../net/client/database.ts";
import { UndoPlanner } from "../../net/client/undo/plan_undo.ts";
import { runUndo, type UndoResult } from "../../net/client/undo/run_undo.ts";
import type { UndoChoices } from "../../net/client/undo/undo_choices.ts";
import { quoteText } from "../../net/common/value_text.ts";
import { quoteName } from "../../core/sql_text/quote_name.ts";
import { ClientCluster } from "./client_cluster.ts";
import { NodeCluster } from "./node_cluster.ts";

export const SHOP = [
  "CREATE TABLE customer (id INTEGER PRIMARY KEY, name)",
  `CREATE TABLE ticket (
     id INTEGER PRIMARY KEY, customer REFERENCES customer ON DELETE CASCADE, title, state, stamp DEFAULT 0)`,
  "INSERT INTO customer VALUES (1, 'a'), (2, 'b'), (3, 'c')",
  `INSERT INTO ticket (id, customer, title, state)
   VALUES (1, 1, 'lamp', 'open'), (2, 1, 'desk', 'open'), (3, 3, 'door', 'open'), (4, 2, 'sofa', 'new')`,
];

const INDEX_NEW = "INSERT INTO search (rowid, title) VALUES (new.id, new.title);";
const REMOVE_OLD = "INSERT INTO search (search, rowid, title) VALUES ('delete', old.id, old.title);";
export const SEARCH = [
  "CREATE VIRTUAL TABLE search USING fts5(title, content=ticket, content_rowid=id)",
  "INSERT INTO search (search) VALUES ('rebuild')",
  `CREATE TRIGGER si AFTER INSERT ON ticket BEGIN ${INDEX_NEW} END`,
  `CREATE TRIGGER sd AFTER DELETE ON ticket BEGIN ${REMOVE_OLD} END`,
  `CREATE TRIGGER su AFTER UPDATE ON ticket BEGIN ${REMOVE_OLD} ${INDEX_NEW} END`,
  "CREATE VIRTUAL TABLE words USING fts5vocab(search, instance)",
];

export const STAMP = [
  "CREATE TRIGGER st AFTER UPDATE OF state ON ticket BEGIN UPDATE ticket SET stamp = stamp + 1 WHERE id = new.id; END",
];

export const COUNTER = [
  "CREATE TABLE stats (id INTEGER PRIMARY KEY, n)",
  "INSERT INTO stats VALUES (1, 4)",
  "CREATE TRIGGER ci AFTER INSERT ON ticket BEGIN UPDATE stats SET n = n + 1; END",
  "CREATE TRIGGER cd AFTER DELETE ON ticket BEGIN UPDATE stats SET n = n - 1; END",
];

export async function withHistory(
  size: number,
  test: (fixture: ClientCluster) => Promise<void>,
  retainMs = 86_400_000,
): Promise<void> {
  const cluster = await NodeCluster.start(size, { retainMs });
  await cluster.finish(test(new ClientCluster(cluster)));
  await cluster.close();
}

export async function undo(
  database: Database,
  index: number,
  choices: UndoChoices = {},
): Promise<UndoResult> {
  return await runUndo(database, await new UndoPlanner(database, index).plan(choices), false);
}

/** Returns every table's values with their types, and the triggers in their order. */
export async function stateOf(database: Database): Promise<Record<string, string>> {
  const read = async (sql: string): Promise<[string, string][]> =>
    (await database.query(sql, [], { rows: "arrays" })).rows as [string, string][];
  const tables = await read(
    `SELECT t.name, group_concat(format('quote("%w") || hex("%w")', c.name, c.name), ' || '' '' || ')
     FROM pragma_table_list t, pragma_table_xinfo(t.name) c
     WHERE t.type IN ('table', 'virtual') AND t.name NOT GLOB 'sqlite*' AND c.hidden <> 1 GROUP BY 1`,
  );
  const lines = (name: string, rows: string): string =>
    `SELECT ${quoteText(name)}, group_concat(line, char(10)) FROM (${rows})`;
  const parts = [
    lines("triggers", "SELECT sql AS line FROM sqlite_schema WHERE type = 'trigger' ORDER BY rowid"),
    ...tables.map(([name, cells]) =>
      lines(name, `SELECT ${cells} AS line FROM ${quoteName(name)} ORDER BY 1`)
    ),
  ];
  return Object.fromEntries(await read(parts.join(" UNION ALL ")));
}
