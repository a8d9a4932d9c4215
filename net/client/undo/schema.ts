/** Reads the parts of a schema that an undo depends on. */
import { tokensOf } from "../../../core/sql_text/sql_tokens.ts";
import type { Database } from "../database.ts";
import type { CallOptions, SqlRowArray, SqlValue } from "../values/row_types.ts";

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

export function readerOf(database: Database, options: CallOptions): ReadAt {
  return async (asOf, sql, params = []) =>
    (await database.query(sql, params, { ...options, asOf, rows: "arrays" })).rows;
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

/** Returns a table's columns without the generated ones. */
export async function storedColumns(read: ReadAt, index: number, table: string): Promise<string[]> {
  const rows = await read(index, "SELECT name FROM pragma_table_xinfo(?, 'main') WHERE hidden = 0", [table]);
  return rows.map(([name]) => name as string);
}

/** @param keyword in lowercase */
export function hasKeyword({ sql }: SchemaObject, keyword: string): boolean {
  return [...tokensOf(sql)].some(({ text }) => text.toLowerCase() === keyword);
}
