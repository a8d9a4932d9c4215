/**
 * Replaces a table's rows without losing the rows that refer to them. Deleting a row runs its foreign key actions
 * immediately, even if the same key is inserted again. The rows are therefore replaced with foreign keys off, and the
 * import fails if a referenced key is gone.
 */
import { CHECK_ORPHANS, modeStatement } from "../../core/sql_text/foreign_keys_switch.ts";
import { quoteName } from "../../core/sql_text/quote_name.ts";
import type { Database } from "../client/mod.ts";
import type { Transaction } from "../client/transactions/transaction.ts";
import { isRejectedRow } from "./rejected_row.ts";
import { withMessage } from "../client/walraft_error.ts";
import { TabularError } from "./tabular_types.ts";

export interface Reference {
  readonly child: string;
  readonly parent: string;
  readonly columns: readonly ReferenceColumn[];
}

interface ReferenceColumn {
  readonly name: string;
  /** The parent's column. */
  readonly key: string;
  readonly isKeyGenerated: number;
  readonly isKeyRowid: number;
}

const REFERENCES = `
  SELECT c.name AS child, f.id, p.name AS parent, f."from" AS name,
    k.name AS key, k.hidden > 0 AS isKeyGenerated,
    k.pk > 0 AND NOT EXISTS (SELECT 1 FROM pragma_index_list(p.name) WHERE origin = 'pk') AS isKeyRowid
  FROM sqlite_schema AS c
  CROSS JOIN pragma_foreign_key_list(c.name) AS f
  CROSS JOIN sqlite_schema AS p ON p.type = 'table' AND p.name = f."table" COLLATE NOCASE
  CROSS JOIN pragma_table_xinfo(p.name) AS k ON coalesce(k.name = f."to" COLLATE NOCASE, k.pk = f.seq + 1)
  WHERE c.type = 'table' AND p.name = ? COLLATE NOCASE AND c.name <> p.name`;

/** Returns the foreign keys of other tables that refer to a table. */
export async function findReferences(database: Pick<Database, "query">, table: string): Promise<Reference[]> {
  const { rows } = await database.query<Omit<Reference, "columns"> & ReferenceColumn & { id: number }>(
    REFERENCES,
    [table],
  );
  return [...Map.groupBy(rows, ({ child, id }) => `${id} ${child}`).values()]
    .map((columns): Reference => ({ ...columns[0]!, columns }));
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

/** @throws TabularError if a row would lose its parent */
export async function replaceReferencedRows(tx: Transaction, replacement: Replacement): Promise<void> {
  const { references, copyRows } = replacement;
  if (references.length === 0) return await copyRows();
  const tests = references.map((reference) =>
    `EXISTS (SELECT 1 FROM ${quoteName(reference.child)} AS c WHERE ${isSet(reference)})`
  );
  const hasRowsToKeep = (await tx.query(`SELECT 1 WHERE ${tests.join(" OR ")}`)).rows.length > 0;
  await (hasRowsToKeep ? keepReferringRows(tx, replacement) : copyRows());
}

function hasKey({ columns }: Reference, replacement: Replacement): boolean {
  return columns.every(({ key, isKeyGenerated }) => isKeyGenerated || replacement.columns.includes(key));
}

async function keepReferringRows(
  tx: Transaction,
  replacement: Replacement,
): Promise<void> {
  const { table, staging, references, copyRows } = replacement;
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
  for (const [i, reference] of references.entries()) {
    const { child, columns } = reference;
    const { rows: [lost] } = await tx.query<{ count: number }>(
      `SELECT count(*) AS count FROM ${quoteName(child)} AS c
       WHERE ${lacksParent(reference, isInFile(reference, replacement))} AND (${
         valuesOf(reference)
       }) NOT IN ${orphansOf(i)}`,
    );
    if (lost!.count > 0) {
      const rows = Number(lost!.count) === 1
        ? `1 row of ${child} refers`
        : `${lost!.count} rows of ${child} refer`;
      const key = columns.map(({ key }) => key).join(", ");
      throw new TabularError(
        `${rows} to keys of ${table} (${key}) that the file lacks; add those keys to the file, or DELETE their rows first`,
      );
    }
    await tx.run(`DROP TABLE ${orphansOf(i)}`);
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
