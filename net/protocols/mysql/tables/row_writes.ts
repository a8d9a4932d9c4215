/** Runs writes, and derives the counts and ids that MySQL reports but SQLite does not. */
import type { MaybePromise } from "../../../../core/base/async/maybe_promise.ts";
import type { Sql } from "../../../../core/service/sql.ts";
import type { EncodedFields, SqlParameter } from "../../../../core/sql/values.ts";
import { MysqlFailure } from "../failure.ts";
import { failureOf } from "../failure_codes.ts";
import { toText } from "../sql/literals.ts";
import type { JsonValue } from "../session/own_variables.ts";
import type { ParameterSource } from "../sql/parameter_sources.ts";
import { type Returned, type RowWrite, unsupportedOrder } from "../sql/row_write.ts";
import type { ClientStatement } from "../sql/client_statement.ts";
import type { Warning } from "../values/assignment.ts";
import { brokenRule } from "./broken_rules.ts";
import { selectNewRows } from "./new_rows.ts";

type Integer = number | bigint;
export type Rows = readonly (readonly JsonValue[])[];

/** The outcome of an INSERT, UPDATE, DELETE or REPLACE, counted by MySQL's rules. */
export interface Written {
  readonly changes: Integer;
  /** The first generated id. If no id was generated, this is the id of the last row, or 0 if that id is unknown. */
  readonly insertId: Integer;
  /** The new value of LAST_INSERT_ID(), or undefined if it is unchanged. */
  readonly lastId?: Integer | undefined;
  /** Warnings about values that were changed to fit their columns. */
  readonly warnings?: readonly Warning[] | undefined;
}

/** The connection on which a write runs. */
export interface WritePlace {
  readonly node: Sql;
  readonly database: string;
  /** @throws MysqlFailure if a parameter does not fit its column */
  bind(sources: readonly ParameterSource[]): readonly SqlParameter[];
  /** Runs SQL, and encodes any rows for the client. */
  run(text: string, parameters: readonly SqlParameter[]): MaybePromise<EncodedFields | undefined>;
  rows(text: string, parameters: readonly SqlParameter[]): Promise<Rows>;
}

const COUNTED = /^(?:INSERT|UPDATE|DELETE|REPLACE|WITH)$/;
const DUPLICATE = 1062;
const OVERFLOW = 1690;
const NOTHING: Written = { changes: 0, insertId: 0 };

/** @returns the encoded result set if the statement returns rows */
export async function runWrite(
  { keyword, text, sources, write }: Pick<ClientStatement, "keyword" | "text" | "sources" | "write">,
  place: WritePlace,
): Promise<Written | Uint8Array> {
  let parameters: readonly SqlParameter[];
  try {
    parameters = place.bind(sources);
  } catch (error) {
    // A value that does not fit is an error only if a row would receive it.
    if (!(error instanceof MysqlFailure) || write?.verb !== "UPDATE") throw error;
    if ((await selectNewRows(place, write.newRows!, [], (rows) => `SELECT 1 FROM ${rows}`))?.length !== 0) {
      throw error;
    }
    return NOTHING;
  }
  try {
    const nulls = new Set(sources.filter((_, at) => parameters[at] === null));
    const generated = (write?.generatesIds ?? []).map((each) =>
      typeof each === "boolean" ? each : nulls.has(each)
    );
    const returned = write?.returned;
    if (returned?.kind === "optional" ? needsIds(write!, generated) : returned !== undefined) {
      const sql = returned!.kind === "optional" ? `${text} RETURNING _rowid_` : text;
      const idSources = new Set<unknown>(write!.generatesIds);
      const given = [...write!.literalIds ?? [], ...parameters.filter((_, at) => idSources.has(sources[at]))];
      return fromRows(returned!, await place.rows(sql, parameters), generated, new Set(given.map(String)));
    }
    const fields = await place.run(text, parameters);
    if (fields === undefined || fields.bytes.length > 0) return fields?.bytes ?? NOTHING;
    const { changes = 0, lastInsertRowid = 0 } = COUNTED.test(keyword) ? fields.outcome ?? {} : {};
    if (changes === 0 || generated.length === 0) return { changes, insertId: 0 };
    if (!generated[0]) return { changes, insertId: lastInsertRowid };
    if (changes !== 1 && write!.skipsRows === true) return { changes, insertId: 0 };
    // SQLite numbers new rows consecutively.
    const first = changes === 1 ? lastInsertRowid : BigInt(lastInsertRowid) - BigInt(changes) + 1n;
    return { changes, insertId: first, lastId: first };
  } catch (error) {
    if (write?.isUnordered === true && failureOf(error).number === DUPLICATE) throw unsupportedOrder();
    if (write?.fallback === undefined || failureOf(error).number !== OVERFLOW) {
      throw await brokenRule(error, write, place);
    }
    const { fallback, ...rest } = write;
    const exact = write.newRows!.sources.numbered(fallback);
    return await runWrite({ ...exact, keyword, text: toText(exact.text)!, write: rest }, place);
  }
}

/** Whether the first generated id cannot be derived from the last id and the number of rows. */
function needsIds({ skipsRows }: RowWrite, generated: readonly boolean[]): boolean {
  return generated.includes(true) && (skipsRows === true || generated.includes(false));
}

/**
 * @param generated see `RowWrite.generatesIds`
 * @param given the explicit ids, which identify their rows if the statement skipped others
 */
function fromRows(
  returned: Returned,
  rows: Rows,
  generated: readonly boolean[],
  given: ReadonlySet<string>,
): Written {
  const ids = rows.map(([id]) => integerOf(id));
  if (returned.kind === "counter") {
    return { changes: rows.length, insertId: ids.at(-1) ?? 0, lastId: ids.at(-1) };
  }
  const updated = returned.kind === "upserted" ? updatedRows(rows) : [];
  const isOneByOne = rows.length === generated.length;
  const lastId = generated.includes(true)
    ? ids.find((id, at) => updated[at] !== true && (isOneByOne ? generated[at] : !given.has(String(id))))
    : undefined;
  const insertId = generated.length === 0 ? 0 : lastId ?? ids.at(-1) ?? 0;
  if (returned.kind !== "upserted") {
    return { changes: rows.length + Number(rows[0]?.[1] ?? 0), insertId, lastId };
  }
  const changes = updated.reduce((sum, isUpdated) => sum + (isUpdated ? returned.updatedCount : 1), 0) +
    (returned.rowCount - rows.length) * returned.skippedCount;
  const kept = lastId === undefined ? rows.findLast((_, at) => updated[at])?.[4] : undefined;
  return kept === undefined
    ? { changes, insertId, lastId }
    : { changes, insertId: integerOf(kept), lastId: integerOf(kept) };
}

/** Distinguishes updated rows from inserted ones. An update leaves SQLite's last insert id unchanged. */
function updatedRows(rows: Rows): readonly boolean[] {
  let exists = rows[0]?.[1] === 1;
  let previous = integerOf(rows[0]?.[2]);
  return rows.map((row) => {
    const [id, last] = [integerOf(row[0]), integerOf(row[3])];
    // A new row can reuse the previous insert id if the previous row is in another table or was deleted.
    const isUpdated = last === previous && (exists || id !== last);
    exists ||= !isUpdated;
    previous = last;
    return isUpdated;
  });
}

function integerOf(value: JsonValue | undefined): Integer {
  return typeof value === "object" && value !== null && "int64" in value
    ? BigInt(value.int64)
    : Number(value) || 0;
}
