import { z } from "zod";
import { callText } from "../../../core/sql_text/call_statement.ts";
import { NodeError } from "../../../core/base/errors.ts";
import type { LogIndex, Milliseconds } from "../../../core/base/ids.ts";
import { LIMITS } from "../../../core/base/limits.ts";
import type { Statement } from "../../../core/sql/values.ts";
import { decodeJsonBody } from "../../server/api/json_body.ts";
import {
  DatabasePath,
  IDEMPOTENCY_KEY,
  StatementRequest,
  StatementTimeoutMs,
} from "../../server/api/schemas.ts";
import { validate } from "../../server/api/validate.ts";
import { requireWhere } from "../../common/change_guard.ts";
import { statementsOf, type StatementText } from "../../../core/sql_text/statements.ts";
import type { RequestText } from "./request_reader.ts";

export interface LineRequest {
  readonly database: string;
  /** One or more statements, which run as one transaction. */
  readonly statements: readonly Statement[];
  /** `query` is a single read-only statement, and `call` is a single procedure call. */
  readonly kind: "query" | "call" | "write";
  /** `procedure` is the HTTP API's format for the result of a procedure call. */
  readonly format: Format | "procedure";
  /** The minimum log index for a query. If set, the query runs without contacting other nodes. */
  readonly commitCount: LogIndex | undefined;
  readonly idempotencyKey: string | undefined;
  readonly timeoutMs: Milliseconds;
  /** See `WriteRequest`. */
  readonly isDry?: true;
  readonly isQueued?: true;
}

export type Format = "table" | "json";

export const DATABASE_DEFAULT = "main";

const OPTIONS = {
  database: DatabasePath.shape.database.default(DATABASE_DEFAULT),
  commitcount: z.int().min(0).optional(),
  timeout: StatementTimeoutMs,
  "idempotency-key": z.string().regex(IDEMPOTENCY_KEY, "must be 1 to 255 printable ASCII characters")
    .optional(),
  connection: z.string().regex(/^(close|keep-alive)$/i, "must be close or keep-alive").optional(),
  // These two headers are handled before validation.
  authorization: z.string().optional(),
  "content-length": z.string().optional(),
};

const Switch = z.enum(["true", "false"]).default("false");

const QueryHeaders = z.strictObject({
  ...OPTIONS,
  query: StatementRequest.shape.sql,
  params: StatementRequest.shape.params,
  format: z.enum(["table", "json"]).default("table"),
  guard: Switch,
  "dry-run": Switch,
  queued: Switch,
});

const CallHeaders = z.strictObject({
  ...OPTIONS,
  call: z.string().regex(
    /^[A-Za-z_]\w*\.[A-Za-z_]\w*$/,
    "must be the name of a procedure, such as orders.buy",
  ),
  input: z.string().default("null"),
  json: z.enum(["tagged", "plain"]).optional(),
  format: z.literal("json").optional(),
});

const NUMBERS = new Set(["commitcount", "timeout"]);
const UTF8 = new TextEncoder();
const STRICT_UTF8 = new TextDecoder("utf-8", { fatal: true });

/**
 * Validates a request. An unknown header is an error, because it may be a typo such as `Databse: test`.
 * @throws NodeError bad_request
 */
export function readRequest({ headers, problem, body }: RequestText): LineRequest {
  if (problem !== undefined) throw badRequest(problem);
  const fields: Record<string, unknown> = {};
  for (const [name, text] of headers) fields[name] = valueOf(name, text);
  if (headers.has("call")) return readCall(fields, body);
  if (body.length > 0) {
    if (headers.has("query")) throw badRequest("it has SQL both after Query: and in the body");
    fields.query = decode(body);
  }
  if (fields.query === undefined) throw badRequest("it has no SQL; write it after Query:");
  const { query, params, timeout, commitcount, ...rest } = validate(QueryHeaders, fields);
  const parts = splitStatements(query);
  if (parts.length > 1 && headers.has("params")) {
    throw badRequest(`it has ${parts.length} statements, but Params requires a single statement`);
  }
  const statements = parts.map(({ text }) => ({ sql: text, parameters: params }));
  if (rest.guard === "true") requireWhere(statements);
  const [isDry, isQueued] = [rest["dry-run"] === "true", rest.queued === "true"];
  if (isDry && isQueued) throw badRequest("Dry-Run and Queued cannot be combined");
  if (isQueued && rest["idempotency-key"] === undefined) {
    throw badRequest("Queued needs an Idempotency-Key, which is used to look up the outcome");
  }
  return {
    ...(isDry ? { isDry } : {}),
    ...(isQueued ? { isQueued } : {}),
    database: rest.database,
    statements,
    kind: isDry || isQueued || parts.length > 1 ? "write" : KINDS[parts[0]!.kind] ?? "write",
    // Only the JSON format can report the changes of a dry run.
    format: isDry ? "json" : rest.format,
    commitCount: commitcount,
    idempotencyKey: rest["idempotency-key"],
    timeoutMs: timeout,
  };
}

const KINDS: { readonly [kind: string]: LineRequest["kind"] } = { read: "query", call: "call" };

function readCall(fields: Record<string, unknown>, body: Uint8Array): LineRequest {
  if (body.length > 0) {
    if (fields.input !== undefined) throw badRequest("it has input both after Input: and in the body");
    fields.input = decode(body);
  }
  const { call, input, json, timeout, commitcount, database, ...rest } = validate(CallHeaders, fields);
  const [module = "", procedure = ""] = call.split(".");
  return {
    database,
    statements: [{ sql: callText(module, procedure, json), parameters: [input] }],
    kind: "call",
    format: "procedure",
    commitCount: commitcount,
    idempotencyKey: rest["idempotency-key"],
    timeoutMs: timeout,
  };
}

function valueOf(name: string, text: string): unknown {
  if (name === "params") return parseParams(text);
  return NUMBERS.has(name) && /^[0-9]{1,15}$/.test(text) ? Number(text) : text;
}

function parseParams(text: string): unknown {
  try {
    return decodeJsonBody(UTF8.encode(text));
  } catch {
    throw badRequest('its Params are not JSON such as [1, "text", null] or {"id": 1}');
  }
}

function splitStatements(sql: string): StatementText[] {
  const countMax = LIMITS.statementsPerBatchMax;
  const parts = statementsOf(sql).take(countMax + 1).toArray();
  if (parts.length === 0) throw badRequest("it has no statement");
  if (parts.length > countMax) throw badRequest(`it has more than ${countMax} statements`);
  return parts;
}

function decode(body: Uint8Array): string {
  try {
    return STRICT_UTF8.decode(body);
  } catch {
    throw badRequest("its body is not UTF-8");
  }
}

function badRequest(reason: string): NodeError {
  return new NodeError("bad_request", `Cannot serve the request: ${reason}`);
}
