/** Translates the HTTP client's requests to the calls in `call.ts`, and their results back to HTTP responses. */
import { callText } from "../../../core/sql_text/call_statement.ts";
import { isCalendarDay } from "../../../core/base/text/time_text.ts";
import { decodeValue, encodeParameter } from "../values/json_values.ts";
import type { SqlValue } from "../values/row_types.ts";
import { invalidArgument, WalraftError, type WalraftErrorFields } from "../walraft_error.ts";
import type {
  CallLevel,
  CallRequest,
  CallStatement,
  ErrorResponse,
  HeadResponse,
  Outcome,
} from "../../common/dqlite/call.ts";
import type { Failure } from "../../common/dqlite/failure.ts";
import { FailureCode, isRetriedByClients } from "../../common/dqlite/failure_codes.ts";
import { type Parameter, tupleOf } from "../../common/dqlite/parameters.ts";
import type { Response as Message } from "../../common/dqlite/response.ts";

/** A request body from the HTTP client. See `net/server/api/schemas.ts`. */
interface Body {
  readonly sql: string;
  readonly params?: readonly unknown[] | { readonly [name: string]: unknown };
  readonly statements?: readonly Body[];
  readonly timeout_ms: number;
  readonly level?: string;
  readonly index?: number;
  readonly max_age_ms?: number;
  readonly as_of?: number | string;
}

/** @throws WalraftError if the request is supported only over HTTP */
export function toCallRequest(url: URL, { body, headers }: RequestInit): CallRequest {
  const { pathname: path } = url;
  if (PROCEDURE.test(path)) {
    return toCallRequest(...asStatement(url, { body: body ?? null, headers: headers ?? {} }));
  }
  const [, name, call] = /^\/v1\/databases\/([^/]+)\/(query|execute|batch)$/.exec(path) ?? [];
  if (name === undefined || typeof body !== "string") {
    const message = `Cannot call ${path} over the dqlite protocol: use the HTTP client`;
    throw new WalraftError({ code: "not_found", message, retry: "never", mayHaveCommitted: false });
  }
  const fields: Body = JSON.parse(body);
  rejectUnsupportedFields(fields, call === "query");
  const shared = { database: decodeURIComponent(name), timeoutMs: fields.timeout_ms };
  if (call === "query") {
    return { kind: "read", ...shared, ...levelOf(fields), statement: toStatement(fields) };
  }
  return {
    kind: "write",
    ...shared,
    isBatch: call === "batch",
    idempotencyKey: new Headers(headers).get("idempotency-key") ?? "",
    statements: fields.statements?.map((each, index) => toStatement(each, `statements[${index}].params`)) ??
      [toStatement(fields)],
  };
}

const PROCEDURE = /^(\/v1\/databases\/[^/]+)\/call\/([^/]+)\/([^/]+)$/;

/** Converts a procedure call to the equivalent CALL statement. */
function asStatement({ href, pathname, searchParams }: URL, init: RequestInit): [URL, RequestInit] {
  const [, database, module = "", procedure = ""] = PROCEDURE.exec(pathname) ?? [];
  const options = Object.fromEntries(
    [...searchParams].map(([name, text]) => [name, /^\d+$/.test(text) ? Number(text) : text]),
  );
  const { as_of, level = as_of === undefined ? undefined : "as_of" } = options;
  const body = JSON.stringify({ ...options, level, sql: callText(module, procedure), params: [init.body] });
  return [new URL(`${database}/${level === undefined ? "execute" : "query"}`, href), { ...init, body }];
}

/** Converts the response for a CALL statement to the format of a procedure call response. */
export async function asResponseToCall({ pathname }: URL, response: Response): Promise<Response> {
  if (!response.ok || !PROCEDURE.test(pathname)) return response;
  const { rows: [[result, printed]], columns: _, types: __, ...facts } = await response.json();
  return Response.json({ ...facts, result: JSON.parse(result), printed });
}

const SHARED = ["sql", "params", "rows", "timeout_ms"];
const FIELDS = {
  read: [...SHARED, "level", "index", "max_age_ms", "as_of"],
  write: [...SHARED, "statements"],
};

/**
 * Throws a WalraftError for options that this protocol does not support. Ignoring them would be unsafe: for
 * example, a dry run would actually change the database.
 */
function rejectUnsupportedFields(fields: Body, isQuery: boolean): void {
  const known = FIELDS[isQuery ? "read" : "write"];
  const unknown = Object.keys(fields).find((name) => !known.includes(name));
  if (unknown === undefined) return;
  throw invalidArgument(`Cannot send ${unknown} over the dqlite protocol: use the HTTP client`);
}

function toStatement({ sql, params = [] }: Body, path = "params"): CallStatement {
  const parameters = tupleOf(
    Object.entries(params).map(([name, value]) => toParameter(value, `${path}[${name}]`)),
  );
  return Array.isArray(params) ? { sql, parameters } : { sql, parameters, names: Object.keys(params) };
}

function toParameter(value: unknown, path: string): Parameter {
  if (typeof value === "string" && value.includes("\0")) {
    throw invalidArgument(
      `Cannot bind ${path}: the dqlite protocol cannot send a string that contains NUL; use a Uint8Array`,
    );
  }
  if (typeof value === "boolean") return value;
  const real = typeof value === "object" && value !== null && "real" in value;
  return real ? { real: Number(value.real) } : decodeValue(value);
}

function levelOf(
  { level = "linearizable", index, max_age_ms, as_of }: Body,
): { level: CallLevel; at: number } {
  const given = { index, stale: max_age_ms, as_of };
  for (const [needed, value] of Object.entries(given)) {
    if (value === undefined || level === needed) continue;
    throw invalidArgument(`Cannot query at level ${level} with a value that belongs to level ${needed}`);
  }
  if (typeof as_of === "number") return { level: "as_of_index", at: as_of };
  if (as_of !== undefined) return { level: "as_of_time", at: parseTime(as_of) };
  if (level === "index") return { level, at: index ?? 0 };
  if (level !== "stale") return { level: "linearizable", at: 0 };
  return max_age_ms === undefined ? { level, at: 0 } : { level: "stale_within", at: max_age_ms };
}

function parseTime(text: string): number {
  const timeMs = Date.parse(text);
  const [day] = /^\d{4}-\d\d-\d\d/.exec(text) ?? [];
  if (!Number.isNaN(timeMs) && (day === undefined || isCalendarDay(day))) return timeMs;
  throw invalidArgument(
    `Cannot read as of "${text}": asOf must be a valid time, such as 2026-11-21T10:00:00Z`,
  );
}

/** Assembles one response from its messages. */
export class CallAnswer {
  readonly #level: CallLevel | undefined;
  readonly #isBatch: boolean;
  #head: HeadResponse | undefined;
  readonly #results: { [field: string]: unknown }[] = [];
  /** The rows of the last result, while they are still arriving. */
  #rows: unknown[] | undefined;

  constructor(request: CallRequest) {
    this.#level = request.kind === "read" ? request.level : undefined;
    this.#isBatch = request.kind === "write" && request.isBatch;
  }

  /** @returns the complete HTTP response, or undefined if more messages follow */
  add(message: Message): Response | undefined {
    switch (message.kind) {
      case "head":
        this.#head = message;
        break;
      case "outcome":
        for (const outcome of message.outcomes) this.#begin(outcome);
        break;
      case "rows":
        Object.assign(this.#results.at(-1) ?? {}, { columns: message.columns });
        for (const { values } of message.rows) this.#rows?.push(values.map(toJson));
        if (message.isLast) this.#rows = undefined;
        break;
      case "error":
        return errorOf(message);
      case "failure":
        return rejectionOf(message);
    }
    if (this.#rows !== undefined || this.#results.length < (this.#head?.outcomes ?? Infinity)) {
      return undefined;
    }
    return this.#whole(this.#head as HeadResponse);
  }

  #begin({ changes, lastInsertRowid, types }: Outcome): void {
    const result = { changes: Number(changes), last_insert_rowid: toJson(lastInsertRowid) };
    if (types.length === 0) return void this.#results.push(result);
    this.#rows = [];
    this.#results.push({
      ...result,
      types: types.map((type) => type === "" ? null : type),
      rows: this.#rows,
    });
  }

  #whole({ index, ageMs, isReplayed }: HeadResponse): Response {
    const level = this.#level?.replace(/_(within|index|time)$/, "");
    const facts = { index, age_ms: ageMs, replayed: isReplayed, ...(level === undefined ? {} : { level }) };
    return Response.json({ ...(this.#isBatch ? { results: this.#results } : this.#results[0]), ...facts });
  }
}

/** Encodes a value with tags where needed, since JSON numbers do not distinguish integers from reals. */
const toJson = (value: SqlValue | boolean): unknown => encodeParameter(value, "a value");

function errorOf({ error: { code, message, details }, retry, mayHaveCommitted }: ErrorResponse): Response {
  return errorResponse({ code, message, details: { ...details }, retry, mayHaveCommitted });
}

/** Wraps an error in an HTTP response, so that the client reports it unchanged. */
export function errorResponse(
  { code, message, details, retry, mayHaveCommitted }: WalraftErrorFields,
): Response {
  const error = { ...details, code, message, retry, may_have_committed: mayHaveCommitted };
  return Response.json({ error }, { status: 400 });
}

/** Converts a dqlite Failure, such as one from a busy node, to the closest HTTP error for its code. */
function rejectionOf({ code, message }: Failure): Response {
  return errorResponse({ message, ...meaningOf(code), details: { sqlite_code: code } });
}

function meaningOf(code: number): Pick<WalraftErrorFields, "code" | "retry" | "mayHaveCommitted"> {
  if (code === FailureCode.commitUnknown) {
    return { code: "commit_unknown", retry: "with_key", mayHaveCommitted: true };
  }
  // A walraft node sends these codes only if nothing was written.
  if (isRetriedByClients(code)) return { code: "not_leader", retry: "safe", mayHaveCommitted: false };
  switch (code & 0xff) {
    case FailureCode.busy:
      return { code: "queue_full", retry: "safe", mayHaveCommitted: false };
    case FailureCode.tooBig:
      return { code: "body_too_large", retry: "never", mayHaveCommitted: false };
    default:
      return { code: "invalid_answer", retry: "never", mayHaveCommitted: false };
  }
}
