/**
 * Replaces a table's rows without losing the rows that refer to them. Deleting a row runs its foreign key actions
 * immediately, even if the same key is inserted again. The rows are therefore replaced with foreign keys off, and the
 * actions then run only for the keys that are gone.
 */
import { CHECK_ORPHANS, modeStatement } from "../../core/sql_text/foreign_keys_switch.ts";
import { quoteName } from "../common/value_text.ts";
import type { Database } from "../client/mod.ts";
import type { Transaction } from "../client/transactions/transaction.ts";
import { isRejectedRow } from "./rejected_row.ts";
import { withMessage } from "../client/walraft_error.ts";
import { TabularError } from "./tabular_types.ts";
import { toExpression } from "./target_table.ts";

/** A foreign key whose ON DELETE action changes rows. */
export interface Reference {
  readonly child: string;
  readonly parent: string;
  readonly action: string;
  readonly columns: readonly ReferenceColumn[];
}

interface ReferenceColumn {
  readonly name: string;
  /** The SQL expression of the column's default value. */
  readonly fallback: string | null;
  /** The parent's column. */
  readonly key: string;
  readonly isKeyGenerated: number;
  readonly isKeyRowid: number;
}

const REFERENCES = `
  SELECT c.name AS child, f.id, p.name AS parent, f.on_delete AS action, f."from" AS name, d.dflt_value AS fallback,
    k.name AS key, k.hidden > 0 AS isKeyGenerated,
    k.pk > 0 AND NOT EXISTS (SELECT 1 FROM pragma_index_list(p.name) WHERE origin = 'pk') AS isKeyRowid
  FROM sqlite_schema AS c
  CROSS JOIN pragma_foreign_key_list(c.name) AS f
  CROSS JOIN sqlite_schema AS p ON p.type = 'table' AND p.name = f."table" COLLATE NOCASE
  CROSS JOIN pragma_table_xinfo(p.name) AS k ON coalesce(k.name = f."to" COLLATE NOCASE, k.pk = f.seq + 1)
  CROSS JOIN pragma_table_xinfo(c.name) AS d ON d.name = f."from" COLLATE NOCASE
  WHERE c.type = 'table' AND f.on_delete IN ('CASCADE', 'SET NULL', 'SET DEFAULT')`;

/** Returns the foreign keys through which deleting a table's rows can change other tables, directly or not. */
export async function findReferences(database: Pick<Database, "query">, table: string): Promise<Reference[]> {
  const { rows } = await database.query<Omit<Reference, "columns"> & ReferenceColumn & { id: number }>(
    REFERENCES,
  );
  const all = [...Map.groupBy(rows, ({ child, id }) => `${id} ${child}`).values()]
    .map((columns): Reference => ({ ...columns[0]!, columns }));
  const reached = new Set([table]);
  for (const parent of reached) {
    for (const reference of all) if (reference.parent === parent) reached.add(reference.child);
  }
  return all.filter(({ parent, child }) => reached.has(parent) && child !== table);
}

interface Replacement {
  readonly table: string;
  /** The name of the staging table. The names of all scratch objects start with it. */
  readonly staging: string;
  /** The table's columns that the file has. The staging table calls them `c0`, `c1` and so on. */
  readonly columns: readonly string[];
  readonly references: readonly Reference[];
  /** Deletes the table's rows if they are to be replaced, and inserts the new ones. */
  readonly copyRows: () => Promise<void>;
}

/** Returns a note for each table whose referring rows were changed. */
export async function replaceReferencedRows(tx: Transaction, replacement: Replacement): Promise<string[]> {
  const { table, references, copyRows } = replacement;
  if (references.length === 0) return await copyRows().then(() => []);
  const finishCounting = await countChanges(tx, replacement);
  const direct = references.filter(({ parent }) => parent === table);
  const tests = direct.filter((reference) => hasKey(reference, replacement))
    .map((reference) =>
      `EXISTS (SELECT 1 FROM ${quoteName(reference.child)} AS c WHERE ${isSet(reference)})`
    );
  const hasRowsToKeep = (await tx.query(`SELECT 1 WHERE ${["0", ...tests].join(" OR ")}`)).rows.length > 0;
  if (hasRowsToKeep) await keepReferringRows(tx, direct, replacement);
  else await copyRows();
  return await finishCounting();
}

function hasKey({ columns }: Reference, replacement: Replacement): boolean {
  return columns.every(({ key, isKeyGenerated }) => isKeyGenerated || replacement.columns.includes(key));
}

async function keepReferringRows(
  tx: Transaction,
  references: readonly Reference[],
  replacement: Replacement,
): Promise<void> {
  const { table, staging, copyRows } = replacement;
  const orphansOf = (i: number): string => quoteName(`${staging}_orphans_${i}`);
  // Rows that had no parent before must stay as they are.
  for (const [i, reference] of references.entries()) {
    const select = `SELECT ${valuesOf(reference)} FROM ${quoteName(reference.child)} AS c`;
    await tx.run(`CREATE TABLE ${orphansOf(i)} AS ${select} WHERE ${lacksParent(reference, "1")}`);
  }
  await tx.run(CHECK_ORPHANS);
  await tx.run(modeStatement("off"));
  await copyRows();
  await tx.run(modeStatement("on"));
  const countRows = async (): Promise<unknown> =>
    (await tx.query(`SELECT count(*) AS count FROM ${quoteName(table)}`)).rows[0]?.count;
  const count = await countRows();
  for (const [i, reference] of references.entries()) {
    const isNew = `(${valuesOf(reference)}) NOT IN ${orphansOf(i)}`;
    await tx.run(
      `${actionOf(reference)} WHERE ${lacksParent(reference, isInFile(reference, replacement))} AND ${isNew}`,
    );
    await tx.run(`DROP TABLE ${orphansOf(i)}`);
  }
  if (await countRows() !== count) {
    throw new TabularError(
      `ON DELETE CASCADE would delete some of its rows, because they refer to rows that depend on keys of ${table} ` +
        "that the file lacks; add those keys, or remove those references",
    );
  }
  await tx.run(CHECK_ORPHANS).catch((error) => {
    // The error's advice applies only to batches.
    throw isRejectedRow(error)
      ? withMessage(error, error.message.replace(/; keep the referenced .*/, ""))
      : error;
  });
}

function valuesOf({ columns }: Reference): string {
  return columns.map(({ name }) => `c.${quoteName(name)} COLLATE BINARY`).join(", ");
}

function isSet({ columns }: Reference): string {
  return columns.map(({ name }) => `c.${quoteName(name)} IS NOT NULL`).join(" AND ");
}

/** The condition that the row `c` refers to no row `p` that satisfies `filter`. Like SQLite, it uses the key's affinity. */
function lacksParent(reference: Reference, filter: string): string {
  const { parent, columns } = reference;
  const matches = columns.map(({ name, key }) => `p.${quoteName(key)} = +c.${quoteName(name)}`).join(" AND ");
  return `${isSet(reference)} AND NOT EXISTS (SELECT 1 FROM ${
    quoteName(parent)
  } AS p WHERE ${matches} AND ${filter})`;
}

/** The condition that the key of the row `p` came from the file. An assigned key equals an old one only by chance. */
function isInFile(reference: Reference, replacement: Replacement): string {
  if (!hasKey(reference, replacement)) return "0";
  const { key, isKeyRowid } = reference.columns[0]!;
  if (!isKeyRowid) return "1";
  const given = `CAST(c${replacement.columns.indexOf(key)} AS NUMERIC)`;
  return `+p.${quoteName(key)} IN (SELECT ${given} FROM ${quoteName(replacement.staging)})`;
}

function actionOf({ child, action, columns }: Reference): string {
  if (action === "CASCADE") return `DELETE FROM ${quoteName(child)} AS c`;
  const assignments = columns.map(({ name, fallback }) =>
    `${quoteName(name)} = ${action === "SET NULL" || fallback === null ? "NULL" : toExpression(fallback)}`
  );
  return `UPDATE OR ABORT ${quoteName(child)} AS c SET ${assignments.join(", ")}`;
}

/**
 * Counts deleted rows and changed references with triggers, because SQLite does not report the changes that foreign key
 * actions make.
 * @returns a function that removes the triggers and describes the changes
 */
async function countChanges(
  tx: Transaction,
  { table, staging, references }: Replacement,
): Promise<() => Promise<string[]>> {
  const counts = quoteName(`${staging}_counts`);
  const counters = [...Map.groupBy(references, ({ child }) => child)].flatMap(([child, own]) => {
    const columns = own.flatMap((reference) => reference.columns).map(({ name }) => quoteName(name));
    return ["DELETE", `UPDATE OF ${columns.join(", ")}`].map((event) => ({ child, event }));
  }).map((counter, id) => ({ ...counter, id, trigger: quoteName(`${staging}_counter_${id}`) }));
  await tx.batch([
    `CREATE TABLE ${counts} (id INTEGER PRIMARY KEY, count)`,
    ...counters.flatMap(({ child, event, id, trigger }) => [
      `INSERT INTO ${counts} VALUES (${id}, 0)`,
      `CREATE TRIGGER ${trigger} AFTER ${event} ON ${quoteName(child)}
       BEGIN UPDATE ${counts} SET count = count + 1 WHERE id = ${id}; END`,
    ]),
  ]);
  return async () => {
    const { rows } = await tx.query<{ id: number; count: number }>(`SELECT * FROM ${counts} WHERE count > 0`);
    await tx.batch([...counters.map(({ trigger }) => `DROP TRIGGER ${trigger}`), `DROP TABLE ${counts}`]);
    return rows.map(({ id, count }) => {
      const { child, event } = counters[id]!;
      const changed = `${count} ${count === 1 ? "row" : "rows"} of ${child}`;
      const change = event === "DELETE" ? `deleted ${changed}` : `reset the references in ${changed}`;
      return `foreign key actions ${change}, because the file lacks keys of ${table}`;
    });
  };
}
