/** Validates and converts the arguments of database methods. */
import { parseControl } from "../../../core/sql_text/control.ts";
import { keywordOf, statementsOf } from "../../../core/sql_text/statements.ts";
import { type DateFormat, withStoredDates } from "./dates.ts";
import { rejectMisnumbered } from "./numbered_names.ts";
import type { AsOf, RunOptions, SqlParameters, SqlQuery, SqlStatement } from "./row_types.ts";
import { invalidArgument, type WalraftError } from "../walraft_error.ts";
import { plainDate } from "../../common/plain_date.ts";

/** A SQL string, with parameters passed separately, or a `sql` template. */
export type SqlText<Row extends object> = string | SqlQuery<Row>;

/** The longest timeout that a node accepts for every request and token. */
const NODE_TIMEOUT_MS_MAX = 600_000;

/** Converts a timeout to whole milliseconds within the range that nodes accept. */
export function toNodeTimeoutMs(ms: number, max: number = NODE_TIMEOUT_MS_MAX): number {
  return Math.min(max, Math.max(1, Math.floor(ms)));
}

/** @throws WalraftError invalid_argument */
export function positive(name: string, value: number): number {
  if (Number.isFinite(value) && value > 0) return value;
  throw invalidArgument(`Cannot use ${value} as ${name}: it must be a finite number above 0`);
}

/** @throws WalraftError invalid_argument */
export function oneOf<Value extends string>(
  name: string,
  value: Value | undefined,
  allowed: readonly Value[],
): Value | undefined {
  if (value === undefined || value === null) return undefined;
  if (allowed.includes(value)) return value;
  throw invalidArgument(
    `Cannot use ${JSON.stringify(value)} as ${name}: it must be one of ${allowed.join(", ")}`,
  );
}

/** The client options that apply to the values of every statement. */
export interface ValueDefaults {
  readonly integers?: RunOptions["integers"];
  readonly dates?: DateFormat | undefined;
}

const STATEMENT_OPTIONS: Readonly<Record<keyof RunOptions, true>> = {
  timeoutMs: true,
  signal: true,
  level: true,
  index: true,
  maxAgeMs: true,
  asOf: true,
  rows: true,
  integers: true,
  idempotencyKey: true,
  guard: true,
  dryRun: true,
};

/**
 * Reads the arguments of a method that runs one statement. Options may directly follow a template.
 * @throws WalraftError invalid_argument if parameters follow a template
 */
export function readArguments<Options extends object>(
  defaults: ValueDefaults,
  text: SqlText<object>,
  params: unknown,
  options: Options | undefined,
): { statement: SqlStatement; options: Options } {
  const followsTemplate = typeof text !== "string" && params !== undefined && params !== null;
  if (followsTemplate && (options !== undefined || !hasOnlyOptions(params))) {
    throw invalidArgument(
      "Cannot pass parameters with the sql tag: its interpolated values are already the parameters; only one object " +
        `of options may follow it (${Object.keys(STATEMENT_OPTIONS).join(", ")})`,
    );
  }
  const statement = typeof text === "string" ? { sql: text, params: (params ?? []) as SqlParameters } : text;
  return {
    statement: toStatement(defaults, statement),
    options: withDefaults(defaults, (followsTemplate ? params : options ?? {}) as Options),
  };
}

function hasOnlyOptions(value: unknown): boolean {
  return Object.prototype.toString.call(value) === "[object Object]" &&
    Object.keys(value as object).every((name) => Object.hasOwn(STATEMENT_OPTIONS, name));
}

/** Returns the statement that is sent for one of the application's. */
export function toStatement({ dates }: ValueDefaults, statement: string | SqlStatement): SqlStatement {
  if (typeof statement === "string") return { sql: statement };
  if (statement === undefined || statement === null) throw notAStatement(statement);
  const { sql, params } = statement;
  if (Array.isArray(params) && params.length > 1) rejectMisnumbered(sql);
  return withStoredDates(statement, dates);
}

/** @throws WalraftError invalid_argument */
export function toStatements(
  defaults: ValueDefaults,
  statements: readonly (string | SqlStatement)[],
): SqlStatement[] {
  if (typeof statements?.map === "function") return statements.map((each) => toStatement(defaults, each));
  throw invalidArgument(`Cannot run ${describeValue(statements)} as a batch: pass an array of statements`);
}

/**
 * Returns a statement's SQL for the client to examine. A call that does not examine it leaves this check to the node.
 * @throws WalraftError invalid_argument
 */
export function sqlOf(statement: string | Pick<SqlStatement, "sql">): string {
  const sql: unknown = typeof statement === "string" ? statement : statement?.sql;
  if (typeof sql !== "string" && !(sql instanceof String)) throw notAStatement(statement);
  return sql.valueOf();
}

function notAStatement(value: unknown): WalraftError {
  return invalidArgument(
    `Cannot run ${
      describeValue(value)
    } as a statement: pass a string, a sql template, or { sql, params } with a string in sql`,
  );
}

function describeValue(value: unknown): string {
  if (value === undefined || value === null) return String(value);
  if (typeof value !== "object") return `a ${typeof value}`;
  return Array.isArray(value)
    ? "an array"
    : `an object with the keys [${Object.keys(value).slice(0, 5).join(", ")}]`;
}

export function withDefaults<Options extends object>({ integers }: ValueDefaults, options: Options): Options {
  if (integers === undefined) return options;
  return { ...options, integers: (options as ValueDefaults).integers ?? integers };
}

/** Converts `asOf` to a log index or an ISO 8601 time. Throws `invalid_argument` if it is invalid. */
export function toPointInTime(asOf: AsOf): number | string {
  const date = plainDate(asOf);
  const isUsable = typeof asOf === "number"
    ? Number.isSafeInteger(asOf) && asOf >= 0
    : typeof asOf === "string" || (date !== undefined && !Number.isNaN(date.getTime()));
  if (!isUsable) {
    throw invalidArgument(
      `Cannot read as of ${
        String(date ?? asOf)
      }: pass a log index, a Date or an ISO 8601 time with a time zone`,
    );
  }
  return date?.toISOString() ?? asOf as number | string;
}

/** Whether a statement could be read-only. False means that it certainly writes. */
export function mayRead(sql: string): boolean {
  return /^(?:SELECT|VALUES|WITH|EXPLAIN|PRAGMA|CALL)$/.test(keywordOf(sql));
}

/** Whether a statement begins or ends a transaction. */
export function isTransactionControl(sql: string): boolean {
  return /^(?:BEGIN|COMMIT|END|ROLLBACK)$/.test(keywordOf(sql)) && parseControl(sql)?.kind !== "savepoint";
}

/**
 * Detects VACUUM, which is sent without an idempotency key. A key must be stored in the statement's
 * transaction, but VACUUM cannot run in a transaction. Running VACUUM twice is harmless.
 */
export function vacuums(sql: string): boolean {
  return keywordOf(sql) === "VACUUM";
}

export function isCertainlyRead(sql: string): boolean {
  return keywordOf(sql) !== "PRAGMA" && statementsOf(sql).next().value?.kind === "read";
}
