/**
 * Builds MySQL's error messages for constraint violations. Applications parse the column and key names from
 * them.
 */
import { ERROR_CODES, toErrorRecord } from "../../../../core/base/errors.ts";
import type { Sql } from "../../../../core/service/sql.ts";
import type { SqlParameter } from "../../../../core/sql/values.ts";
import { brokenReference } from "./broken_references.ts";
import { MysqlFailure } from "../failure.ts";
import { type StoredValue, storedValues, tableWritten } from "../sql/stored_values.ts";
import { keyOf } from "./table_columns.ts";

/**
 * SQLite lists the columns as `t.a, t.b`. It reports an expression index as `index 'name'`, which is left
 * untranslated.
 */
const BROKEN = /(UNIQUE|NOT NULL) constraint failed: ([^.']+)\.(.+)$/;
const DELETE = /^DELETE\s+FROM\s+(?:`((?:[^`]|``)+)`|(\w+))/i;
/** SQLite extended result codes (https://www.sqlite.org/rescode.html). */
const FOREIGN_KEY_CODE = 787;
const PRIMARY_CODES: readonly (number | undefined)[] = [1555, 2579];
/** MySQL also truncates the value in its message. */
const SHOWN_CHARACTERS_MAX = 64;

export interface BrokenWrite {
  readonly text: string;
  readonly parameters: readonly SqlParameter[];
  /** The table's lowercase column names. */
  readonly columns: readonly string[];
}

/** @returns the error to throw, which is `error` itself if MySQL's message would add nothing */
export async function brokenRule(
  node: Sql,
  database: string,
  error: unknown,
  write: BrokenWrite,
): Promise<unknown> {
  if (error instanceof MysqlFailure) return error;
  const { code, message, details } = toErrorRecord(error);
  if (ERROR_CODES[code].mayHaveCommitted) return error;
  if (details.sqlite_code === FOREIGN_KEY_CODE) {
    return await brokenReference(node, database, {
      keyword: /^\w+/.exec(write.text)?.[0].toUpperCase() ?? "",
      table: tableOf(write.text),
      sets: (column) => storedValues(write.text).some((value) => isNamed(value, column, write)),
      valueOf: (column) => valueOf(column, write),
    });
  }
  const [, rule, table = "", named = ""] = BROKEN.exec(message) ?? [];
  if (rule === undefined) return error;
  if (rule === "NOT NULL") return new MysqlFailure(1048, "23000", `Column '${named}' cannot be null`);
  const columns = named.split(`, ${table}.`);
  const key = PRIMARY_CODES.includes(details.sqlite_code)
    ? "PRIMARY"
    : await keyOf(node, database, table, columns).catch(() => undefined) ?? columns.join("_");
  const entry = columns.map((column) => valueOf(column, write) ?? "?").join("-").slice(
    0,
    SHOWN_CHARACTERS_MAX,
  );
  return new MysqlFailure(1062, "23000", `Duplicate entry '${entry}' for key '${table}.${key}'`);
}

function tableOf(text: string): string {
  const [, quoted, plain] = DELETE.exec(text) ?? [];
  return quoted?.replaceAll("``", "`") ?? plain ?? tableWritten(text) ?? "";
}

function isNamed({ column }: StoredValue, name: string, { columns }: BrokenWrite): boolean {
  return (typeof column === "string" ? column : columns[column]) === name.toLowerCase();
}

/** SQLite does not report which row failed, so the value is known only for a single-row write. */
function valueOf(name: string, write: BrokenWrite): string | undefined {
  const [first, other] = storedValues(write.text).filter((value) => isNamed(value, name, write));
  if (first === undefined || other !== undefined) return undefined;
  const value = first.value.trim();
  const [, place] = /^\?(\d+)$/.exec(value) ?? [];
  if (place !== undefined) {
    const given = write.parameters[Number(place) - 1];
    return typeof given === "object" ? undefined : String(given);
  }
  if (/^'(?:[^']|'')*'$/.test(value)) return value.slice(1, -1).replaceAll("''", "'");
  return /^-?[\d.]+$/.test(value) ? value : undefined;
}
