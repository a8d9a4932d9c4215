/** Reads the parts of a schema that an undo depends on. */
import { foldCase, tokensOf } from "../../../core/sql_text/sql_tokens.ts";
import type { SqlRowArray, SqlValue } from "../values/row_types.ts";
import { isWalraftError } from "../walraft_error.ts";

export interface SchemaObject {
  readonly type: "table" | "virtual" | "view" | "index" | "trigger";
  readonly name: string;
  /** The table that the object belongs to, in any letter case. */
  readonly table: string;
  readonly sql: string;
  /** The object's row in `sqlite_schema` and its root page, which a rename keeps. */
  readonly place: string;
}

export interface Schema {
  /** In order of creation. */
  readonly objects: readonly SchemaObject[];
  readonly version: number;
  /** The values of `user_version` and `application_id`. */
  readonly header: string;
  readonly isUtf8: boolean;
}

/** Runs a query on the state at a log index. */
export type ReadAt = (index: number, sql: string, params?: SqlValue[]) => Promise<readonly SqlRowArray[]>;

/** Resolves to undefined if a query is not valid in that state. */
export function unlessSqlError<T>(result: Promise<T>): Promise<T | undefined> {
  return result.catch((error) => isWalraftError(error, "sql_error") ? undefined : Promise.reject(error));
}

export async function readSchema(read: ReadAt, index: number): Promise<Schema> {
  const objects = await read(
    index,
    `SELECT iif(type = 'table' AND rootpage = 0, 'virtual', type), name, tbl_name, sql, rowid || ' ' || rootpage
     FROM sqlite_schema WHERE sql NOT NULL AND name NOT GLOB 'sqlite_*' ORDER BY rowid`,
  );
  const [facts] = await read(
    index,
    `SELECT schema_version, user_version || ' ' || application_id, CAST('a' AS BLOB) = x'61'
     FROM pragma_schema_version, pragma_user_version, pragma_application_id`,
  );
  return {
    objects: objects.map(([type, name, table, sql, place]) =>
      ({ type, name, table, sql, place }) as SchemaObject
    ),
    version: Number(facts![0]),
    header: String(facts![1]),
    isUtf8: Number(facts![2]) === 1,
  };
}

/** Returns the name of an object that only one list has, or that has another definition there. */
export function firstDifference(
  one: readonly SchemaObject[],
  other: readonly SchemaObject[],
): string | undefined {
  const missing = (objects: readonly SchemaObject[], from: readonly SchemaObject[]): string | undefined => {
    const definitions = new Set(from.map(({ sql }) => sql));
    return objects.find(({ sql }) => !definitions.has(sql))?.name;
  };
  return missing(one, other) ?? missing(other, one);
}

export interface TableShape {
  readonly table: string;
  /** The columns that can be written. */
  readonly stored: readonly string[];
  readonly generated: readonly string[];
  /** The primary key, or else the hidden rowid. */
  readonly keys: readonly string[];
  /** The name of the rowid, if the table has one that is not a column. */
  readonly hiddenRowid: string | undefined;
}

export const ROWID_NAMES: readonly string[] = ["rowid", "_rowid_", "oid"];

/** A missing table has no columns. */
export async function readShape(read: ReadAt, index: number, table: string): Promise<TableShape> {
  const rows = await read(
    index,
    `SELECT name, hidden, pk, (SELECT wr FROM pragma_table_list(?1) WHERE schema = 'main'),
       EXISTS (SELECT 1 FROM pragma_index_list(?1, 'main') WHERE origin = 'pk')
     FROM pragma_table_xinfo(?1, 'main')`,
    [table],
  );
  const columns = rows.map(([name, hidden, pk]) => ({
    name: String(name),
    hidden: Number(hidden),
    pk: Number(pk),
  }));
  const key = columns.filter(({ pk }) => pk > 0).sort((a, b) => a.pk - b.pk).map(({ name }) => name);
  const [isWithoutRowid, hasKeyIndex] = (rows[0] ?? []).slice(3).map((flag) => Number(flag) === 1);
  const hiddenRowid = isWithoutRowid || (key.length > 0 && !hasKeyIndex)
    ? undefined
    : ROWID_NAMES.find((alias) => !columns.some(({ name }) => foldCase(name) === alias));
  return {
    table,
    stored: columns.filter(({ hidden }) => hidden === 0).map(({ name }) => name),
    generated: columns.filter(({ hidden }) => hidden > 1).map(({ name }) => name),
    keys: key.length > 0 || hiddenRowid === undefined ? key : [hiddenRowid],
    hiddenRowid,
  };
}

/** Whether SQLite takes two names for the same one. */
export function isSameName(one: string, other: string): boolean {
  return foldCase(one) === foldCase(other);
}

/** @param keyword in lowercase */
export function hasKeyword({ sql }: SchemaObject, keyword: string): boolean {
  return [...tokensOf(sql)].some(({ text }) => text.toLowerCase() === keyword);
}
