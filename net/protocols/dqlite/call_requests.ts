import { NodeError, toErrorRecord } from "../../../core/base/errors.ts";
import { DATABASE_NAME_PATTERN, LIMITS } from "../../../core/base/limits.ts";
import { retryAdviceOf } from "../../common/error_body.ts";
import type { CancelSignal } from "../../../core/base/ports.ts";
import type { QueryRequest, Sql } from "../../../core/service/sql.ts";
import type { SqlParameters, Statement } from "../../../core/sql/values.ts";
import type { ClientMemory } from "../../server/sessions/client_memory.ts";
import { withPlace } from "../../common/error_position.ts";
import { respond, type Result } from "./result.ts";
import {
  CALL_VERSION,
  type CallStatement,
  type HeadResponse,
  type HelloRequest,
  type ReadRequest,
  type WriteRequest,
} from "../../common/dqlite/call.ts";
import { FailureError } from "../../common/dqlite/failure.ts";
import { FAILURE } from "../../common/dqlite/failure_codes.ts";
import { parametersOf } from "../../common/dqlite/parameters.ts";
import { writeResponse } from "../../common/dqlite/response_codec.ts";
import { TupleWriter } from "../../common/dqlite/tuple/tuple_writer.ts";

const RESPONSE = { format: "dqlite_call", rowShape: "arrays" } as const;

/**
 * Handles calls, walraft's extension to the dqlite protocol. Like HTTP requests, calls work on any node and
 * leave no state on the connection. A call never joins a transaction that is open on its connection. If that
 * transaction holds the write lock, a write call waits for the lock.
 */
export class CallRequests {
  readonly #node: Sql;
  readonly #memory: ClientMemory;
  #isGreeted = false;

  constructor(node: Sql, memory: ClientMemory) {
    this.#node = node;
    this.#memory = memory;
  }

  /**
   * Negotiates the version. If the client's version is unsupported, responds with dqlite's failure for an
   * unknown request type.
   */
  hello({ version }: HelloRequest): Result {
    if (version < 1) throw new FailureError(FAILURE.requestTypeUnknown);
    this.#isGreeted = true;
    return respond({ kind: "greeting", version: version < CALL_VERSION ? version : CALL_VERSION });
  }

  /** @param signal cancels the query */
  read(request: ReadRequest, signal: CancelSignal): Promise<Result> {
    return this.#respond([request.statement], async () => {
      checkCall(request);
      const { database, timeoutMs } = request;
      const { sql, parameters } = toStatement(request.statement);
      const query = { ...RESPONSE, ...levelOf(request), database, sql, parameters, timeoutMs, signal };
      const { fields, index, ageMs } = await this.#node.query(query);
      const rejection = this.#memory.responses.queryRejection(fields.bytes.length);
      if (rejection !== undefined) throw rejection;
      const head = { kind: "head", index, isReplayed: false, outcomes: 1 } as const;
      return withHead({ ...head, ageMs: ageMs === Infinity ? undefined : ageMs }, fields.bytes);
    });
  }

  /** A write cannot be canceled, because it may already be in the Raft log. */
  write(request: WriteRequest): Promise<Result> {
    return this.#respond(request.statements, async () => {
      const { database, isBatch, idempotencyKey, timeoutMs, statements } = request;
      checkCall(request);
      checkWrite(request);
      const { fields, index, replayed } = await this.#node.write({
        ...RESPONSE,
        database,
        kind: isBatch ? "batch" : "execute",
        statements: statements.map(toStatement),
        timeoutMs,
        ...(idempotencyKey === "" ? {} : { idempotencyKey }),
      });
      const outcomes = statements.length;
      return withHead(
        { kind: "head", index, ageMs: undefined, isReplayed: replayed, outcomes },
        fields.bytes,
      );
    });
  }

  /** Runs `call` and converts a NodeError to an error response, which carries more detail than a Failure. */
  async #respond(statements: readonly CallStatement[], call: () => Promise<Result>): Promise<Result> {
    // A client that has not sent Hello does not support calls. Reject the request type as unknown, as dqlite
    // would.
    if (!this.#isGreeted) throw new FailureError(FAILURE.requestTypeUnknown);
    try {
      return await call();
    } catch (thrown) {
      const error = withPlace(thrown, statements);
      if (!(error instanceof NodeError)) throw error;
      // Omit the leader's HTTP address. The client can get the dqlite address with a Leader request.
      const { leader: _, ...details } = error.details;
      const [retry, { mayHaveCommitted }] = [retryAdviceOf(error.code), error];
      return respond({ kind: "error", error: { ...toErrorRecord(error), details }, retry, mayHaveCommitted });
    }
  }
}

function withHead(head: HeadResponse, outcomes: Uint8Array): Result {
  const writer = new TupleWriter(outcomes.length + HEAD_BYTES);
  writeResponse(writer, head);
  writer.bytes(outcomes);
  return { kind: "messages", bytes: writer.take() };
}

const HEAD_BYTES = 32;

function toStatement({ sql, parameters, names }: CallStatement, index = 0): Statement {
  const { statementBytesMax, parametersPerStatementMax } = LIMITS;
  if (sql.length === 0 || sql.length > statementBytesMax) {
    reject(`statements[${index}].sql`, `must have 1 to ${statementBytesMax} characters`);
  }
  if (parameters.values.length > parametersPerStatementMax) {
    reject(`statements[${index}].params`, `must have at most ${parametersPerStatementMax} items`);
  }
  const values = parametersOf(parameters);
  if (names === undefined) return { sql, parameters: values };
  const named: SqlParameters = Object.fromEntries(names.map((name, at) => [name, values[at] ?? null]));
  return { sql, parameters: named };
}

function checkCall({ database, timeoutMs }: ReadRequest | WriteRequest): void {
  if (!DATABASE_NAME_PATTERN.test(database)) {
    reject("database", "must be 1 to 64 letters, digits, _ . or -, not starting with . or -");
  }
  if (timeoutMs < 1 || timeoutMs > LIMITS.adminRequestMsMax) {
    reject("timeout_ms", `must be 1 to ${LIMITS.adminRequestMsMax}`);
  }
}

function checkWrite({ isBatch, statements, idempotencyKey }: WriteRequest): void {
  const countMax = isBatch ? LIMITS.statementsPerBatchMax : 1;
  if (statements.length < 1 || statements.length > countMax) {
    reject("statements", `must have ${countMax === 1 ? "one item" : `1 to ${countMax} items`}`);
  }
  if (idempotencyKey.length > LIMITS.idempotencyKeyLengthMax) {
    reject("idempotency_key", `must have at most ${LIMITS.idempotencyKeyLengthMax} characters`);
  }
}

function levelOf({ level, at }: ReadRequest): Pick<QueryRequest, "level" | "index" | "maxAgeMs" | "asOf"> {
  switch (level) {
    case "linearizable":
    case "stale":
      return { level };
    case "stale_within":
      return { level: "stale", maxAgeMs: at };
    case "index":
      return { level, index: at };
    case "as_of_index":
      return { level: "as_of", asOf: { index: at } };
    case "as_of_time":
      return { level: "as_of", asOf: { wallMs: at } };
  }
}

function reject(field: string, rule: string): never {
  throw new NodeError("bad_request", `Field "${field}" ${rule}`, { field });
}
