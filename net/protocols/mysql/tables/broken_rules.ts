/**
 * Builds MySQL's error messages for constraint violations. Applications parse the column and key names from
 * them.
 */
import { ERROR_CODES, toErrorRecord } from "../../../../core/base/errors.ts";
import { MysqlFailure, nullRejected } from "../failure.ts";
import { isRestricted } from "../failure_codes.ts";
import { keyName, prefixText, repeatsKey, type RowValues, rowWithKey } from "../sql/forms/key_lookups.ts";
import type { RowWrite } from "../sql/row_write.ts";
import type { UniqueKey } from "../sql/table_facts.ts";
import { convertValue } from "../values/convert.ts";
import { TEXT } from "../values/types.ts";
import { brokenReference } from "./broken_references.ts";
import { selectNewRows } from "./new_rows.ts";
import type { WritePlace } from "./row_writes.ts";

/** SQLite lists the columns as `t.a, t.b`. It reports an expression index as `index 'name'`. */
const BROKEN = /(UNIQUE|NOT NULL) constraint failed: (?:index '(.+)'|([^.']+)\.(.+))$/;
/** SQLite extended result codes (https://www.sqlite.org/rescode.html). */
const FOREIGN_KEY_CODE = 787;
const PRIMARY_CODES: readonly (number | undefined)[] = [1555, 2579];
/** MySQL also truncates the value in its message. */
const SHOWN_CHARACTERS_MAX = 64;

/** @returns the error to throw, which is `error` itself if MySQL's message would add nothing */
export async function brokenRule(
  error: unknown,
  write: RowWrite | undefined,
  place: WritePlace,
): Promise<unknown> {
  if (error instanceof MysqlFailure) return error;
  const record = toErrorRecord(error);
  const { code, message, details } = record;
  if (ERROR_CODES[code].mayHaveCommitted) return error;
  if (details.sqlite_code === FOREIGN_KEY_CODE || isRestricted(record)) {
    return write ? await brokenReference(write, place, isRestricted(record)) : error;
  }
  const [, rule, index, named, list = ""] = BROKEN.exec(message) ?? [];
  if (rule === undefined) return error;
  const own = write?.table.columns[0]?.table;
  const table = named ?? own;
  // The table may be one that a trigger writes to.
  const facts = table === own ? write?.table : undefined;
  if (rule === "NOT NULL") {
    const column = facts?.columns.find(({ name }) => name === list);
    // MySQL reports different errors for an omitted column and an explicit NULL.
    return write?.verb === "INSERT" && column !== undefined && write.newRows?.values.has(column) === false &&
        column.defaultSql === undefined && !column.isGenerated
      ? new MysqlFailure(1364, "HY000", `Field '${list}' doesn't have a default value`)
      : nullRejected(list);
  }
  const columns = list.split(`, ${table}.`);
  const key = facts?.keys.find(({ parts, index: name }) =>
    index === undefined
      ? parts.map(({ column, length }) => length ?? column.name).join("\0") === columns.join("\0")
      : name === index
  );
  if (index !== undefined && key === undefined) return error;
  const name = PRIMARY_CODES.includes(details.sqlite_code)
    ? "PRIMARY"
    : (key && keyName(key)) ?? columns.join("_");
  const entry = (key && await duplicateEntry(write!, key, place)) ?? columns.map(() => "?").join("-");
  return new MysqlFailure(
    1062,
    "23000",
    `Duplicate entry '${entry.slice(0, SHOWN_CHARACTERS_MAX)}' for key '${table}.${name}'`,
  );
}

/**
 * SQLite does not report the value, so find the first new row that duplicates a stored row or an earlier new
 * row.
 */
async function duplicateEntry(
  { newRows, isUpsert, table }: RowWrite,
  key: UniqueKey,
  place: WritePlace,
): Promise<string | undefined> {
  const columns = key.parts.map(({ column }) => column);
  // In an upsert, the update causes the duplicate, so the new rows do not contain the value.
  if (newRows === undefined || isUpsert === true || columns.some(({ isGenerated }) => isGenerated)) {
    return undefined;
  }
  const values = key.parts.map((part, at) => prefixText(`walraft_new.c${at}`, part));
  const valueOf: RowValues = (column) => ({
    sql: `walraft_new.c${columns.indexOf(column)}`,
    type: column.type,
  });
  const stored = rowWithKey(key, table.hasRowid ? "_rowid_" : "0", valueOf);
  const shown = values.map((sql) => `substr(CAST(${sql} AS TEXT), 1, ${SHOWN_CHARACTERS_MAX})`);
  const [row] = await selectNewRows(
    place,
    newRows,
    columns,
    (
      rows,
    ) => `SELECT ${shown.join(", ")} FROM (SELECT *, row_number() OVER () AS n FROM ${rows}) AS walraft_new
      WHERE ${values.map((sql) => `${sql} IS NOT NULL`).join(" AND ")}
      ORDER BY ${repeatsKey(key, valueOf, "n")}
        OR EXISTS (${stored} AND walraft_0 IS NOT walraft_new.id) DESC, n`,
  ) ?? [];
  return row?.map((text, at) => {
    const { type, isMarked } = columns[at]!;
    return isMarked ? convertValue(type.kind === "decimal" ? Number(text) : String(text), type, TEXT) : text;
  }).join("-");
}
