/** Checks foreign keys, which are off during an undo so that their actions change no later rows. */
import { foldCase } from "../../../core/sql_text/sql_tokens.ts";
import { sqlLiteral } from "../../common/value_text.ts";
import { quoteName } from "../../../core/sql_text/quote_name.ts";
import type { ChangedRows } from "./changed_rows.ts";
import type { Examination } from "./examination.ts";
import type { RowSteps } from "./row_steps.ts";
import { isSameName, type ReadAt, readShape } from "./schema.ts";
import { insertions, numbered, pairsEqual, quotedList, temporaryTable, valueLists } from "./sql_parts.ts";
import type { Conflict, Phases } from "./steps.ts";

export interface Reference {
  readonly table: string;
  readonly columns: readonly string[];
  /** In lowercase. */
  readonly parent: string;
  /** Undefined if the foreign key refers to the primary key. */
  readonly parentColumns: readonly string[] | undefined;
}

const MISSING_PARENTS = "rows would refer to missing rows";

export async function readReferences(read: ReadAt, index: number): Promise<Reference[]> {
  const rows = await read(
    index,
    `SELECT s.name, json_group_array(f."from" ORDER BY f.seq), f."table",
       iif(f."to" IS NULL, 'null', json_group_array(f."to" ORDER BY f.seq))
     FROM sqlite_schema s, pragma_foreign_key_list(s.name, 'main') f
     WHERE s.type = 'table' AND s.rootpage > 0 AND s.name NOT GLOB 'sqlite_*' GROUP BY s.name, f.id`,
  );
  return (rows as readonly (readonly [string, string, string, string])[]).map((row) => ({
    table: row[0],
    columns: JSON.parse(row[1]),
    parent: foldCase(row[2]),
    parentColumns: JSON.parse(row[3]) ?? undefined,
  }));
}

/**
 * Returns the steps that reject new violations, to run before and after the changes.
 * @param written the lowercase names of all tables that the undo changes
 */
export function orphanSteps(
  references: readonly Reference[],
  written: ReadonlySet<string>,
): Phases {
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
    after: [{ rows, problem: MISSING_PARENTS }],
  };
}

export interface ParentSearch {
  readonly read: ReadAt;
  readonly index: number;
  readonly examination: Examination;
  /** All rows that the undo restores. */
  readonly groups: readonly ChangedRows[];
}

/**
 * Requires that each restored reference has the parent that it had before the entry. That parent must either be
 * restored too, or never have been deleted.
 * @param temporary the name for a table that maps each foreign key value (`vN`) to its parent's primary key (`kN`)
 */
export async function parentSteps(
  { read, index, examination, groups }: ParentSearch,
  child: RowSteps,
  { table, columns, parent, parentColumns }: Reference,
  temporary: string,
): Promise<Phases & { readonly conflicts: readonly Conflict[] }> {
  const values = [...child.rows.restoredReferences.get(columns)!];
  const shape = values.length === 0 ? undefined : await readShape(read, index, parent);
  const referenced = parentColumns ?? shape?.keys;
  if (shape === undefined || shape.stored.length === 0 || referenced?.length !== columns.length) {
    return { before: [], conflicts: [], after: [] };
  }
  const source = `main.${quoteName(parent)} p`;
  const inParent = (names: readonly string[]): string[] => names.map((name) => `p.${quoteName(name)}`);
  // As in a foreign key, the parent's affinity and collation apply.
  const isParentOf = (operands: readonly string[]): string =>
    inParent(referenced).map((column, at) => `${column} = +${operands[at]}`).join(" AND ");
  const given = columns.map((_, at) => `v.column${at + 1}`);
  const found: (readonly [value: string, key: string])[] = [];
  for (const list of valueLists(values.map((value, at) => `${value},${at}`))) {
    const sql = `SELECT v.column${columns.length + 1}, ${quotedList(inParent(shape.keys))} ` +
      `FROM (${list}) v CROSS JOIN ${source} ON ${isParentOf(given)}`;
    for (const [at, key] of await read(index - 1, sql)) found.push([values[Number(at)]!, String(key)]);
  }
  const watched = await examination.watchParents(shape, [...new Set(found.map(([, key]) => key))]);
  const [valueNames, keyNames] = [numbered("v", columns), numbered("k", shape.keys)];
  const [restored, keys] = [columns.map((name) => child.old(name)), numbered("m.k", shape.keys)];
  const hasMapping = (condition: string): string =>
    `EXISTS (SELECT 1 FROM ${temporary} m WHERE ${
      pairsEqual(numbered("m.v", columns), restored)
    } AND ${condition})`;
  const isRestored = groups.filter((each) =>
    isSameName(each.table, parent) && isSameName(each.keys[0]!, shape.keys[0]!)
  )
    .map((each) =>
      `EXISTS (SELECT 1 FROM ${each.temporary} r WHERE r.op = 'delete' AND ${
        pairsEqual(numbered("r.k", each.keys), keys)
      })`
    );
  const isAffected = `${child.restores(columns)} AND ${
    restored.map((value) => `${value} NOT NULL`).join(" AND ")
  }`;
  const isLost = `${isAffected} AND NOT ${
    hasMapping(`(${[watched.isIntact(keys), ...isRestored].join(" OR ")})`)
  }`;
  const hasParent = `EXISTS (SELECT 1 FROM ${source} WHERE ${isParentOf(restored)})`;
  const problem = `rows of ${table} refer to keys in ${parent} that now belong to other rows`;
  // A referenced column that is not the primary key can pass to another row through updates alone.
  const isSameParent = `EXISTS (SELECT 1 FROM ${source}, ${child.table} t WHERE ${child.sameKey} AND ` +
    `${inParent(shape.keys).map((column, at) => `${column} = ${keys[at]}`).join(" AND ")} AND ` +
    `${isParentOf(columns.map((name) => `t.${quoteName(name)}`))})`;
  const rows = insertions(temporary, found.map((pair) => pair.join()));
  return {
    before: temporaryTable(temporary, [...valueNames, ...keyNames], valueNames, rows),
    conflicts: [
      child.conflict(`${isLost} AND ${hasParent}`, problem),
      child.conflict(`${isLost} AND NOT ${hasParent}`, `${MISSING_PARENTS} of ${parent}`),
    ],
    after: [
      child.check(
        `${isAffected} AND ${hasMapping(`${watched.isIntact(keys)} AND NOT ${isSameParent}`)}`,
        problem,
      ),
    ],
  };
}
