import { AS_ROWS, toRows } from "../../../../core/base/settings.ts";
import type { ReadLevel, Sql } from "../../../../core/service/sql.ts";
import type { EncodedFields, SqlParameter } from "../../../../core/sql/values.ts";
import type { Session } from "../../../server/service/session.ts";
import { brokenRule } from "./broken_rules.ts";
import type { ClientStatement } from "../sql/client_statement.ts";
import { MysqlFailure } from "../failure.ts";
import { type FittedWrite, fittedWrite } from "./fitted_writes.ts";
import { failureOf } from "../failure_codes.ts";
import type { Warning } from "../sql/fitted_values.ts";
import { changesOnly } from "../sql/changed_rows.ts";
import { fits, isKept } from "../sql/exact_numbers.ts";
import { idsOfNew, idsOfRows, leavesId, withoutZeroIds, type WrittenRow } from "../sql/inserted_ids.ts";
import { type InsertHead, insertHead, storedValues, tableWritten } from "../sql/stored_values.ts";
import { positionOf } from "../sql/top_level.ts";
import { columnsOf, type TableColumn } from "./table_columns.ts";

type Integer = number | bigint;

/** The outcome of an INSERT, UPDATE, DELETE or REPLACE, counted by MySQL's rules. */
export interface Written {
  readonly changes: Integer;
  readonly insertId: Integer;
  /** The new value of LAST_INSERT_ID(), or undefined if it is unchanged. */
  readonly lastId?: Integer | undefined;
  /** Warnings about values that were changed to fit their columns. */
  readonly warnings?: readonly Warning[] | undefined;
}

/** The context in which a write runs. */
export interface WritePlace {
  readonly session: Session;
  readonly database: string;
  /** Whether an id of 0 is stored unchanged instead of being replaced with a generated id. */
  readonly keepsZeroIds: boolean;
  /** Whether an UPDATE also counts rows that already have the new values. */
  readonly countsFound: boolean;
  /** The client's `sql_mode`. */
  readonly mode: string;
  /** Runs the statement, optionally with different text and parameters. */
  run(text?: string, parameters?: readonly SqlParameter[]): Promise<EncodedFields | undefined>;
}

/** A SQLite integer in a JSON result. */
type JsonInteger = number | { readonly int64: string } | null;
type ReturnedRow = readonly [id: JsonInteger, last: JsonInteger, kept?: JsonInteger | string];

const COUNTED = /^(?:INSERT|UPDATE|DELETE|REPLACE|WITH)$/;
const IGNORES = /^INSERT\s+OR\s+IGNORE\b/i;
const NO_DEFAULT = /NOT NULL constraint failed: .*\.([^.]+)$/;
const NOT_NULL = 1048;
const LITERAL = /'(?:[^']|'')*'|`[^`]*`|\?\d+|\b\d[\w.]*(?:(?<=e)[-+]\d+)?|\.\d+/gi;

/**
 * How long a table's columns are cached. A lookup costs as much as a small INSERT. If another connection
 * recreates the table, inserts may report a wrong or missing id for this long.
 */
const COLUMNS_KNOWN_MS = 1_000;
/** The maximum number of cached tables per connection. */
const TABLES_KNOWN_MAX = 100;

interface KnownTable {
  readonly columns: readonly TableColumn[];
  readonly untilMs: number;
}

/** Runs writes and derives the counts and ids that MySQL reports but SQLite does not. */
export class RowWrites {
  readonly #node: Sql;
  /** The last inserted row. An upsert that only updates leaves SQLite's last insert rowid unchanged. */
  #last: { readonly session: Session; readonly table: string; readonly rowid: Integer } | undefined;

  /** Keyed by database and table name. */
  readonly #tables = new Map<string, KnownTable>();

  constructor(node: Sql) {
    this.#node = node;
  }

  /** Clears the cached columns when the client changes the schema. */
  forgetTables(): void {
    this.#tables.clear();
  }

  /** @returns the encoded result set if the statement returns rows */
  async run(
    statement: ClientStatement,
    parameters: readonly SqlParameter[],
    place: WritePlace,
  ): Promise<Written | Uint8Array> {
    const { keyword, text, hasLongNumbers } = statement;
    const head = insertHead(text);
    const table = head?.table ?? tableWritten(text);
    const isUpdate = keyword === "UPDATE";
    const mayRound = hasLongNumbers ||
      parameters.some((value) => typeof value === "string" && !isKept(value));
    const needsTable = table !== undefined && (head !== undefined || isUpdate || mayRound);
    const { columns, fitting } = await this.#fitted(
      place.database,
      needsTable ? table : undefined,
      (known) => {
        if (mayRound) requireExactNumbers(text, parameters, known);
        return known.length === 0 || statement.isSqliteDialect || (head === undefined && !isUpdate)
          ? { text, parameters, warnings: [] }
          : fittedWrite(text, head, known, parameters, place.mode);
      },
    );
    const countsAll = !isUpdate || place.countsFound || statement.idColumn !== undefined;
    const fitted = countsAll ? fitting : { ...fitting, ...changesOnly(fitting) };
    const own = fitted.text === text ? head : insertHead(fitted.text);
    const written = await this.#write({ ...statement, text: fitted.text }, own, columns, fitted.parameters, {
      ...place,
      run: (changed = fitted.text) => place.run(changed, fitted.parameters),
    }).catch(async (error) => {
      const known = columns.map(({ name }) => name);
      throw await brokenRule(this.#node, place.database, error, { ...fitted, columns: known });
    });
    return written instanceof Uint8Array ? written : { ...written, warnings: fitted.warnings };
  }

  /**
   * If a value does not fit, retries once with freshly loaded columns, because another connection may have
   * altered the table.
   */
  async #fitted(
    database: string,
    table: string | undefined,
    fit: (columns: readonly TableColumn[]) => FittedWrite,
  ): Promise<{ readonly columns: readonly TableColumn[]; readonly fitting: FittedWrite }> {
    if (table === undefined) return { columns: [], fitting: fit([]) };
    const known = await this.#columnsOf(database, table);
    try {
      const fitting = fit(known);
      if (fitting.warnings.length === 0) return { columns: known, fitting };
    } catch (error) {
      if (!(error instanceof MysqlFailure)) throw error;
    }
    this.#tables.delete(`${database}/${table}`);
    const columns = await this.#columnsOf(database, table, "linearizable");
    return { columns, fitting: fit(columns) };
  }

  async #write(
    statement: ClientStatement,
    head: InsertHead | undefined,
    columns: readonly TableColumn[],
    parameters: readonly SqlParameter[],
    place: WritePlace,
  ): Promise<Written | Uint8Array> {
    const { keyword } = statement;
    if (head !== undefined) return await this.#insert(statement, head, columns, parameters, place);
    if (statement.idColumn !== undefined) return await this.#keepId(statement, statement.idColumn, place);
    const fields = await place.run();
    if (fields === undefined || fields.bytes.length > 0) return fields?.bytes ?? { changes: 0, insertId: 0 };
    const changes = COUNTED.test(keyword) ? fields.outcome?.changes ?? 0 : 0;
    return { changes, insertId: 0 };
  }

  async #columnsOf(
    database: string,
    table: string,
    level: ReadLevel = "stale",
  ): Promise<readonly TableColumn[]> {
    const key = `${database}/${table}`;
    const nowMs = performance.now();
    const known = this.#tables.get(key);
    if (known !== undefined && known.untilMs > nowMs) return known.columns;
    const columns = await columnsOf(this.#node, database, table, level);
    if (this.#tables.size >= TABLES_KNOWN_MAX) this.#tables.clear();
    if (columns.length > 0) this.#tables.set(key, { columns, untilMs: nowMs + COLUMNS_KNOWN_MS });
    return columns;
  }

  async #insert(
    statement: ClientStatement,
    head: InsertHead,
    columns: readonly TableColumn[],
    parameters: readonly SqlParameter[],
    place: WritePlace,
  ): Promise<Written | Uint8Array> {
    const at = columns.findIndex(({ isId }) => isId);
    const id = columns[at];
    if (id !== undefined && !place.keepsZeroIds) {
      const own = withoutZeroIds(statement.text, head, parameters, { name: id.name, place: at });
      const run = (text = own): Promise<EncodedFields | undefined> => place.run(text);
      const left = own === undefined ? undefined : { ...statement, text: own };
      const whole = { ...place, keepsZeroIds: true, run };
      if (left !== undefined) {
        return await this.#insert(left, insertHead(left.text)!, columns, parameters, whole);
      }
    }
    const { text, isUpsert, idColumn } = statement;
    const isGenerated = id === undefined
      ? []
      : leavesId(text, head, parameters, { name: id.name, place: at });
    const [first = false] = isGenerated;
    const isMixed = isGenerated.includes(!first);
    const isIgnored = IGNORES.test(text);
    // Rows are tracked individually only for INSERT … VALUES, because INSERT … SELECT may produce any number
    // of rows.
    const isKnownByRow = columns[0]?.hasRowid === true && head.source === "VALUES" &&
      (isUpsert ||
        ((isMixed || (isIgnored && id !== undefined)) && positionOf("RETURNING", head.rest) < 0));
    try {
      if (isKnownByRow) {
        const rows = await this.#returned(text, head.table, idColumn, place);
        const changes = isUpsert ? rows.reduce((sum, row) => sum + (row.isUpdated ? 2 : 1), 0) : rows.length;
        const kept = rows.findLast(({ isUpdated, kept }) => isUpdated && kept !== undefined)?.kept;
        const { insertId, generated } = id === undefined
          ? { insertId: 0, generated: undefined }
          : idsOfRows(rows, isGenerated);
        if (generated !== undefined || kept === undefined) return { changes, insertId, lastId: generated };
        return { changes, insertId: kept, lastId: kept };
      }
      const fields = await place.run();
      if (fields === undefined || fields.bytes.length > 0) {
        return fields?.bytes ?? { changes: 0, insertId: 0 };
      }
      const { changes = 0, lastInsertRowid = 0 } = fields.outcome ?? {};
      if (changes !== 0 && columns[0]?.hasRowid !== false) {
        this.#last = { session: place.session, table: head.table, rowid: lastInsertRowid };
      }
      const isUnknown = id === undefined || isUpsert || (isIgnored && changes !== 1);
      if (isUnknown) return { changes, insertId: 0 };
      const { insertId, generated } = idsOfNew(first, changes, lastInsertRowid);
      return { changes, insertId, lastId: generated };
    } catch (error) {
      throw withoutDefault(error, head);
    }
  }

  /** Runs the statement with RETURNING to get each row's id and whether the row was updated. */
  async #returned(
    text: string,
    table: string,
    idColumn: string | undefined,
    { session, run }: WritePlace,
  ): Promise<readonly (WrittenRow & { readonly kept: Integer | undefined })[]> {
    const format = session.format;
    session.format = AS_ROWS.format;
    const kept = idColumn === undefined ? "" : `, ${idColumn}`;
    const fields = await run(`${text} RETURNING _rowid_, last_insert_rowid()${kept}`)
      .finally(() => session.format = format);
    const before = this.#last?.session === session ? this.#last : undefined;
    let previous: Integer = before?.rowid ?? 0;
    const rows = toRows<ReturnedRow>(fields!.bytes).map((row, at) => {
      const [id, last] = [integerOf(row[0]), integerOf(row[1])];
      // If the last insert rowid did not change, the row was updated. The exception is a new row that happens
      // to get the same rowid as the previous insert into another table.
      const isSame = last === previous && !(at === 0 && last === id && before?.table !== table);
      previous = last;
      return { id, isUpdated: isSame, kept: row[2] === undefined ? undefined : integerOf(row[2]) };
    });
    if (rows.length > 0) this.#last = { session, table, rowid: previous };
    return rows;
  }

  /** Runs MySQL's counter idiom, `UPDATE t SET n = LAST_INSERT_ID(n + 1)`. */
  async #keepId({ text }: ClientStatement, column: string, { session, run }: WritePlace): Promise<Written> {
    const format = session.format;
    session.format = AS_ROWS.format;
    const fields = await run(`${text} RETURNING ${column}`).finally(() => session.format = format);
    const rows = toRows<[JsonInteger]>(fields!.bytes);
    if (rows.length === 0) return { changes: 0, insertId: 0 };
    const insertId = integerOf(rows.at(-1)![0]);
    return { changes: rows.length, insertId, lastId: insertId };
  }
}

/** @throws MysqlFailure if a number would lose digits in its column */
function requireExactNumbers(
  text: string,
  parameters: readonly SqlParameter[],
  columns: readonly TableColumn[],
): void {
  const types = new Map<string | number, string>();
  for (const [at, { name, type }] of columns.entries()) types.set(name, type).set(at, type);
  for (const { column, value } of storedValues(text)) {
    const type = types.get(column);
    if (type === undefined) continue;
    for (const [literal] of value.matchAll(LITERAL)) {
      const given = literal.startsWith("?")
        ? parameters[Number(literal.slice(1)) - 1]
        : literal.replace(/^'|'$/g, "");
      if (typeof given !== "string" || fits(given, type)) continue;
      const name = typeof column === "string" ? column : columns[column]!.name;
      throw new MysqlFailure(
        1264,
        "22003",
        `Out of range value for column '${name}': ${given.slice(0, 70)} ` +
          "(integers are limited to signed 64 bits, and other numbers to 15 digits)",
      );
    }
  }
}

/** MySQL reports different errors for an omitted column and an explicit NULL. */
function withoutDefault(error: unknown, { columns, source }: InsertHead): unknown {
  const { number, message } = failureOf(error);
  const column = number === NOT_NULL ? NO_DEFAULT.exec(message)?.[1] : undefined;
  const isGiven = source !== "DEFAULT" &&
    (columns === undefined || columns.includes(column?.toLowerCase() ?? ""));
  if (column === undefined || isGiven) return error;
  return new MysqlFailure(1364, "HY000", `Field '${column}' doesn't have a default value`);
}

function integerOf(value: JsonInteger | string): Integer {
  if (value === null) return 0;
  if (typeof value === "object") return BigInt(value.int64);
  return typeof value === "number" ? value : Number(value) || 0;
}
