/** Checks foreign keys, which are off during an undo so that their actions change no later rows. */
import { foldCase } from "../../../core/sql_text/sql_tokens.ts";
import { sqlLiteral } from "../../common/value_text.ts";
import { quoteName } from "../../../core/sql_text/quote_name.ts";
import type { ChangedRows } from "./changed_rows.ts";
import { redefined } from "./refusal.ts";
import { RowSteps } from "./row_steps.ts";
import { hasKeyword, type ReadAt, type Schema, storedColumns } from "./schema.ts";
import type { Check, Step } from "./steps.ts";

export interface Reference {
  readonly table: string;
  readonly column: string;
  /** In lowercase. */
  readonly parent: string;
  /** The parent's column, if it is the rowid. SQLite can issue a deleted row's value again. */
  readonly parentRowid: string | undefined;
}

/** The number of parent rows above an ID that are compared. One unchanged row is enough. */
const WITNESSES_MAX = 100;

export async function readReferences(read: ReadAt, index: number): Promise<Reference[]> {
  const rows = await read(
    index,
    `SELECT s.name, f."from", f."table", (
       SELECT name FROM pragma_table_info(f."table", 'main')
       WHERE pk = 1 AND name = coalesce(f."to", name) COLLATE NOCASE
         AND NOT EXISTS (SELECT 1 FROM pragma_index_list(f."table", 'main') WHERE origin = 'pk'))
     FROM sqlite_schema s, pragma_foreign_key_list(s.name, 'main') f
     WHERE s.type = 'table' AND s.rootpage > 0 AND s.name NOT GLOB 'sqlite_*'`,
  );
  return (rows as readonly (readonly [string, string, string, string | null])[]).map((row) => ({
    table: row[0],
    column: row[1],
    parent: foldCase(row[2]),
    parentRowid: row[3] ?? undefined,
  }));
}

/**
 * Returns the steps that reject new violations, to run before and after the changes.
 * @param written the lowercase names of all tables that the undo changes
 */
export function orphanSteps(
  references: readonly Reference[],
  written: ReadonlySet<string>,
): { before: Step[]; after: Step[] } {
  const concerned = references.filter(({ table, parent }) =>
    written.has(foldCase(table)) || written.has(parent)
  );
  if (concerned.length === 0) return { before: [], after: [] };
  const tables = JSON.stringify([...new Set(concerned.map(({ table }) => table))]);
  // The rows of a WITHOUT ROWID table have no ID here, so their violations are counted.
  const orphans = `SELECT c."table" AS child, c.rowid AS id, c.parent, c.fkid, count(*) AS n ` +
    `FROM json_each(${sqlLiteral(tables)}) j, pragma_foreign_key_check(j.value, 'main') c GROUP BY 1, 2, 4`;
  const rows =
    `SELECT child || coalesce(' (rowid = ' || id || ')', '') || ' to ' || parent FROM (${orphans}) a ` +
    "WHERE NOT EXISTS (SELECT 1 FROM temp.undo_orphans b " +
    "WHERE b.child = a.child AND b.id IS a.id AND b.fkid = a.fkid AND b.n >= a.n)";
  return {
    before: [
      { sql: `CREATE TABLE temp.undo_orphans AS ${orphans}` },
      { sql: "CREATE INDEX temp.undo_orphan_ids ON undo_orphans (child, id)" },
    ],
    after: [{ rows, problem: "rows would refer to missing rows" }],
  };
}

/**
 * Rejects the restored references whose parent ID may now belong to another row. SQLite issues an ID again only after
 * its row and all higher ones were deleted, so an unchanged row at or above the ID rules that out.
 * The entry is at `index`, and the current state at `now`.
 */
export async function reissueChecks(
  read: ReadAt,
  { index, now }: { readonly index: number; readonly now: number },
  schema: Schema,
  references: readonly Reference[],
  groups: readonly ChangedRows[],
): Promise<Check[]> {
  const checks: Check[] = [];
  for (const { table, column, parent, parentRowid } of references) {
    const definition = schema.objects.find(({ type, name }) => type === "table" && foldCase(name) === parent);
    if (parentRowid === undefined || definition === undefined || hasKeyword(definition, "autoincrement")) {
      continue;
    }
    const [source, id] = [`main.${quoteName(parent)}`, quoteName(parentRowid)];
    const parents = groups.find((group) => foldCase(group.table) === parent);
    for (const group of groups.filter((each) => each.table === table)) {
      const deleted = parents?.deletedIds();
      const ids = [...group.restoredIds(column)].filter((value) => !deleted?.has(value));
      if (ids.length === 0) continue;
      const highest = ids.reduce((a, b) => a > b ? a : b);
      const [columns, current] = [
        await storedColumns(read, index, parent),
        await storedColumns(read, now, parent),
      ];
      if (columns.some((name) => !current.includes(name))) throw redefined(definition.name);
      const print = fingerprint(columns);
      const nearest = (where: string): string =>
        `SELECT * FROM (SELECT ${id}, ${print} FROM ${source} WHERE ${where} LIMIT ${WITNESSES_MAX})`;
      const witnesses = await read(
        index,
        `${nearest(`${id} >= ${highest} ORDER BY 1`)} UNION ALL ${
          nearest(`${id} < ${highest} ORDER BY 1 DESC`)
        }`,
      );
      const unchanged =
        `SELECT max(${id}) FROM ${source} WHERE ${id} IN (${witnesses.map(([id]) => id).join()}) ` +
        `AND ${print} IN (${witnesses.map(([, text]) => `'${text}'`).join()})`;
      const at = group.columns.indexOf(column);
      const value = `CAST(u.o${at} AS INTEGER)`;
      const restored = parents === undefined ? "" : `SELECT k0 FROM ${parents.temporary} WHERE op = 'delete'`;
      checks.push(new RowSteps(group).check(
        `u.o${at} NOT NULL AND u.o${at} IS NOT u.n${at} AND ${value} NOT IN (${restored}) ` +
          `AND coalesce(${value} > (${unchanged}), true) AND ${value} IN (SELECT ${id} FROM ${source})`,
        `rows of ${table} refer to IDs in ${definition.name} that may now belong to other rows`,
      ));
    }
  }
  return checks;
}

/** Returns an expression that identifies a row by the beginnings of its values. */
function fingerprint(columns: readonly string[]): string {
  return `hex(${columns.map((name) => `substr(quote(${quoteName(name)}), 1, 100)`).join(" || ")})`;
}
