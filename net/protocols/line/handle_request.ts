import { isOptimize, listingOptimize } from "../../../core/sql_text/pragma.ts";
import { NodeError } from "../../../core/base/errors.ts";
import type { LogIndex } from "../../../core/base/ids.ts";
import type { Sql } from "../../../core/service/sql.ts";
import type { EncodedFields } from "../../../core/sql/values.ts";
import { HTTP_STATUS, toErrorBody } from "../../common/error_body.ts";
import type { ClientMemory } from "../../server/sessions/client_memory.ts";
import { remainingMs } from "../../server/sessions/timeout_setting.ts";
import type { WritingCalls } from "../../server/sessions/writing_calls.ts";
import { spliceFields } from "../../server/http/response_encoding.ts";
import { DATABASE_DEFAULT, type Format, type LineRequest } from "./request.ts";
import { withTimeoutAdvice } from "../../server/sessions/timeout_setting.ts";

/** The response to one request. */
export interface Result {
  /** The status line followed by the headers, without line terminators. */
  readonly lines: readonly string[];
  readonly body: readonly (Uint8Array | string)[];
}

/**
 * Runs a request as one transaction. Works on any node.
 * @throws NodeError
 */
export async function handleRequest(
  node: Sql,
  request: LineRequest,
  { responses, calls }: Pick<ClientMemory, "responses" | "calls">,
): Promise<Result> {
  const { fields, index } = await run(node, request, calls);
  if (request.isQueued) return { lines: ["202 queued"], body: ["queued\n"] };
  const rejection = request.kind === "query"
    ? responses.queryRejection(request.database, fields.bytes.length)
    : undefined;
  if (rejection !== undefined) throw rejection;
  return {
    lines: ["200 OK", `commitCount: ${index}`],
    body: request.format === "table"
      ? [fields.bytes]
      : [...spliceFields(fields, { index, dry_run: request.isDry }), "\n"],
  };
}

/** Builds an error response with the same status codes and JSON body as the HTTP API. */
export function errorResponse(cause: NodeError, format: Format): Result {
  const error = withTimeoutAdvice(cause, "Timeout: MS");
  return {
    lines: [`${HTTP_STATUS[error.code]} ${error.code}`, `retry: ${error.retry}`],
    body: [
      new TextEncoder().encode(
        format === "json" ? `${JSON.stringify(toErrorBody(error))}\n` : `${error.message}\n`,
      ),
    ],
  };
}

interface Run {
  readonly fields: EncodedFields;
  readonly index: LogIndex;
}

async function run(
  node: Sql,
  { database, statements, kind, format, commitCount, idempotencyKey, timeoutMs, isDry, isQueued }:
    LineRequest,
  calls: WritingCalls,
): Promise<Run> {
  const options = { database, timeoutMs, format: FORMATS[format], rowShape: "arrays" } as const;
  const statement = statements[0]!;
  const query = async (sql = statement.sql): Promise<Run> => {
    const level = commitCount === undefined ? "linearizable" : "index";
    return await node.query({ ...options, ...statement, sql, level, index: commitCount });
  };
  const write = async (spentMs = 0): Promise<Run> => {
    const request = {
      ...options,
      timeoutMs: remainingMs(timeoutMs, spentMs),
      kind: statements.length === 1 ? "execute" : "batch",
      statements,
      isDry,
      isQueued,
    } as const;
    return await node.write(idempotencyKey === undefined ? request : { ...request, idempotencyKey });
  };
  if (kind === "call") return await calls.run(database, statement.sql, query, write);
  if (kind === "write") return await write();
  if (isOptimize(statement.sql)) {
    const listed = await query(listingOptimize(statement.sql)).catch((error) => {
      if (!isForWriter(error, database)) throw error;
    });
    if (listed?.fields.outcome?.rowCount === 0) return listed;
    return await write().catch((error) => {
      if (error instanceof NodeError && error.code === "forbidden") return query();
      throw error;
    });
  }
  try {
    return await query();
  } catch (error) {
    if (!isForWriter(error, database)) throw error;
    return await write();
  }
}

/** Result format names, as registered in `net/node/sql_additions.ts`. */
const FORMATS: Readonly<Record<LineRequest["format"], string>> = {
  table: "line_table",
  json: "json",
  procedure: "procedure_json",
};

/**
 * Whether to retry a failed query as a write. A retry is needed if the query is a PRAGMA that writes, or if
 * the default database does not exist yet.
 */
function isForWriter(error: unknown, database: string): boolean {
  if (!(error instanceof NodeError)) return false;
  return error.code === "read_only" || (error.code === "database_not_found" && database === DATABASE_DEFAULT);
}
