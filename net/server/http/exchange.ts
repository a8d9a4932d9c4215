import { NodeError } from "../../../core/base/errors.ts";
import type { LogIndex, Milliseconds } from "../../../core/base/ids.ts";
import { DATABASE_NAME_PATTERN, LIMITS } from "../../../core/base/limits.ts";
import type { Clock } from "../../../core/base/ports.ts";
import { sleep } from "../../../core/base/async/sleep.ts";
import { restoringText } from "../../../core/base/failures/move_errors.ts";
import type { NodeService } from "../../../core/service/node_service.ts";
import type { KeyedRequest } from "../../../core/service/request_keys.ts";
import type { Access } from "../access/access.ts";
import type { ChangeWaits } from "../waits/change_waits.ts";
import type { JobWaits } from "../waits/job_waits.ts";
import { forbidden, type Principal } from "../../common/principal.ts";
import { isTokenId, sha256 } from "../access/tokens.ts";
import type { EncodedFields } from "../../../core/sql/values.ts";
import { decodeUtf8 } from "../api/json_body.ts";
import { decodeMsgpackBody } from "../api/msgpack_decode.ts";
import { pack } from "../../common/packed_json.ts";
import { LARGE_BATCH_BYTES, readLargeBatch } from "../api/large_batch.ts";
import {
  BatchRequestBody,
  DatabasePath,
  IDEMPOTENCY_KEY,
  STRING_QUERY_PARAMETERS,
  TimeoutQuery,
} from "../api/schemas.ts";
import { type Output, type Schema, validate } from "../api/validate.ts";
import {
  type BodyFormat,
  encodeBody,
  mediaHeader,
  mediaType,
  type ResponseFacts,
  spliceFields,
} from "./response_encoding.ts";
import type { EventStreams } from "./event_streams.ts";
import type { HttpRequest, HttpResponse } from "./http_message.ts";
import type { HttpMetrics } from "./metrics.ts";
import { type BodyDecoders, type BodySpace, readAll, readValue, VALUES } from "./read_body.ts";
import type { RouteMatch } from "./router.ts";
import { andThen, type MaybePromise } from "../../../core/base/async/maybe_promise.ts";
import type { Drain } from "../waits/drain.ts";

/** One of `QUERY_SCHEMAS`. */
type QuerySchema = Schema & { readonly shape: object };

/** Objects and limits that all handlers share. */
export interface AppDeps {
  readonly access: Access;
  readonly clock: Clock;
  readonly metrics: HttpMetrics;
  readonly jobWaits: JobWaits;
  readonly streams: EventStreams;
  readonly requests: Drain;
  readonly changeWaits: ChangeWaits;
  readonly isIsolated: () => boolean;
  readonly version: string;
  /** The `--cors-origin` values that are patterns. */
  readonly corsPatterns: readonly string[];
  readonly space: BodySpace;
  readonly requestBodyBytesMax: number;
  readonly uploadBytesMax: number;
  /** Called when an admin request has an empty `Idempotency-Key`. */
  readonly onEmptyKey: () => void;
}

/** A matched route and the authenticated caller. */
export type ClientMatch = RouteMatch & { readonly principal: Principal };

const INPUT: BodyDecoders<string> = {
  json: (bytes) => bytes.length === 0 ? "null" : decodeUtf8(bytes),
  msgpack: (bytes) => bytes.length === 0 ? "null" : JSON.stringify(pack(decodeMsgpackBody(bytes))),
};

/** The maximum time for which parsing a large body may block heartbeats and other requests. */
const TURN_MS_MAX = 5;

/** One request and its caller, with helpers for reading the input and building the response. */
export class Exchange {
  readonly deps: AppDeps;
  /** The node, restricted to the caller's permissions. */
  readonly node: NodeService;
  readonly principal: Principal;
  readonly request: HttpRequest;
  readonly format: BodyFormat;
  readonly #variable: string;
  readonly #inner: string;
  readonly #startMs: Milliseconds;

  constructor(
    deps: AppDeps,
    { principal, variable, inner }: ClientMatch,
    request: HttpRequest,
    format: BodyFormat,
    startMs: Milliseconds,
  ) {
    this.deps = deps;
    this.principal = principal;
    this.node = deps.access.nodeFor(principal);
    this.request = request;
    this.format = format;
    this.#variable = variable;
    this.#inner = inner;
    this.#startMs = startMs;
  }

  /** The database name in the path. Throws NodeError bad_request if it is invalid. */
  get database(): string {
    if (DATABASE_NAME_PATTERN.test(this.#variable)) return this.#variable;
    return validate(DatabasePath, { database: this.#variable }).database;
  }

  /** The member ID in the path. Throws NodeError bad_request if it is invalid. */
  get member(): number {
    if (/^[1-9][0-9]{0,14}$/.test(this.#variable)) return Number(this.#variable);
    throw new NodeError("bad_request", 'Field "member" must be a member ID, which is a positive integer', {
      field: "member",
    });
  }

  /** The token ID in the path. Throws NodeError not_found if it is malformed. */
  get token(): string {
    if (isTokenId(this.#variable)) return this.#variable;
    throw new NodeError(
      "not_found",
      "There is no such token: a token ID is 12 letters and digits, or a user name such as name@host",
    );
  }

  /** The link ID in the path. */
  get link(): string {
    return this.#variable;
  }

  /** The statement ID in the path. It is not validated here, because only the node can do that. */
  get statement(): string {
    return this.#inner;
  }

  /** The consumer name in the path, not yet validated. */
  get consumer(): string {
    return this.#inner;
  }

  /** The module and procedure names in the path, not yet validated. */
  get procedure(): readonly string[] {
    return this.#inner.split("/");
  }

  /** @throws NodeError forbidden */
  /** Like `node`, for the calls that copy or replace a database. */
  get copyingNode(): NodeService {
    return this.deps.access.copyingNodeFor(this.principal);
  }

  requireAdmin(action: string): void {
    if (this.principal.role !== "admin") throw forbidden(action, "the admin role");
  }

  /** Reads, parses and validates the body. */
  body<S extends Schema>(schema: S): MaybePromise<Output<S>> {
    const { requestBodyBytesMax, space } = this.deps;
    return andThen(
      readValue(this.request, requestBodyBytesMax, space, VALUES),
      (body) => validate(schema, body),
    );
  }

  /**
   * Reads the body as a procedure's input. Returns unparsed JSON, because the input is parsed only where the
   * procedure runs.
   */
  input(): string | Promise<string> {
    const { requestBodyBytesMax, space } = this.deps;
    return readValue(this.request, requestBodyBytesMax, space, INPUT);
  }

  /** Reads a batch body, yielding to the event loop if it is large. */
  batch(): MaybePromise<Output<typeof BatchRequestBody>> {
    const { request, deps: { requestBodyBytesMax, space, clock } } = this;
    const { body, headers } = request;
    const isPlainJson = mediaType(headers.get("content-type")) === "application/json" &&
      !headers.has("content-encoding");
    if (body instanceof Uint8Array || !isPlainJson || (body.length ?? Infinity) < LARGE_BATCH_BYTES) {
      return this.body(BatchRequestBody);
    }
    const turns = {
      turnMsMax: TURN_MS_MAX,
      nowMs: () => clock.nowMs(),
      pause: () => sleep(clock, 0),
    };
    return readAll(request, body, requestBodyBytesMax, space, (bytes) => readLargeBatch(bytes, turns));
  }

  /** Parses and validates the request's query string. */
  query<S extends QuerySchema>(schema: S): Output<S> {
    return this.queryOf(schema, this.request.query);
  }

  /** Parses and validates the given query string. */
  queryOf<S extends QuerySchema>(schema: S, query: string): Output<S> {
    const values: Record<string, unknown> = {};
    for (const [name, text] of new URLSearchParams(query)) {
      if (Object.hasOwn(values, name)) throw badQuery(name, "is given more than once");
      if (!Object.hasOwn(schema.shape, name)) throw unknownQuery(name);
      values[name] = /^[0-9]{1,15}$/.test(text) && !STRING_QUERY_PARAMETERS.has(name) ? Number(text) : text;
    }
    return validate(schema, values);
  }

  /** The `timeout_ms` query parameter, for routes that have no other option. */
  get timeoutMs(): Milliseconds {
    return this.request.query === "" ? LIMITS.requestMsDefault : this.query(TimeoutQuery).timeout_ms;
  }

  /**
   * Throws NodeError bad_request if there is a query string, so that a misplaced option is not silently
   * ignored.
   */
  requireNoQuery(): void {
    if (this.request.query === "") return;
    const [name] = new URLSearchParams(this.request.query).keys();
    throw unknownQuery(name ?? this.request.query);
  }

  /**
   * The `Idempotency-Key` header. Throws NodeError bad_request unless it is 1 to 255 printable ASCII
   * characters.
   */
  get idempotencyKey(): string | undefined {
    const key = this.request.headers.get("idempotency-key");
    if (key === undefined || IDEMPOTENCY_KEY.test(key)) return key;
    throw new NodeError(
      "bad_request",
      "The header idempotency-key must be 1 to 255 printable ASCII characters",
      {
        field: "idempotency-key",
      },
    );
  }

  /**
   * The `Idempotency-Key` header of an admin request. A malformed key is
   * replaced with its hash. An empty value cannot identify a request, and is ignored with a warning.
   */
  get adminKey(): string | undefined {
    const key = this.request.headers.get("idempotency-key");
    if (key === undefined || IDEMPOTENCY_KEY.test(key)) return key;
    if (key !== "") return sha256(key).toHex();
    this.deps.onEmptyKey();
    return undefined;
  }

  /**
   * Identifies an admin request by hashing its `Idempotency-Key` and its arguments. Returns undefined if the
   * request has no key.
   * @param request the operation and its arguments, without the timeout
   */
  keyed(request: readonly unknown[], timeoutMs: Milliseconds): KeyedRequest | undefined {
    const key = this.adminKey;
    if (key === undefined) return undefined;
    const text = JSON.stringify(request, (_, value) => typeof value === "bigint" ? String(value) : value);
    return { database: "", key: sha256(key).toHex(), request: sha256(text).toHex(), timeoutMs };
  }

  /**
   * Runs an admin request, or returns the original result if the idempotency key was already used. For a
   * caller that is not an admin, the key is ignored and `run` itself rejects the request.
   */
  once<Result>(
    request: readonly unknown[],
    timeoutMs: Milliseconds,
    run: () => Promise<Result>,
  ): Promise<Result> {
    const keyed = this.principal.role === "admin" ? this.keyed(request, timeoutMs) : undefined;
    return keyed === undefined ? run() : this.deps.access.keys.once(keyed, run);
  }

  /** The time since the request arrived, rounded to the microsecond. */
  get elapsedMs(): Milliseconds {
    return Math.round((this.deps.clock.nowMs() - this.#startMs) * 1000) / 1000;
  }

  respond(status: number, body: object, index?: LogIndex): HttpResponse {
    return { status, headers: this.headers(index), body: [encodeBody(body, this.format)] };
  }

  /**
   * Builds a response whose only field is a list. A long JSON list is encoded in chunks, and other tasks can
   * run between the chunks.
   */
  async respondWithList<T>(
    field: string,
    list: readonly T[],
    toBody: (item: T) => object,
  ): Promise<HttpResponse> {
    if (this.format !== "json") return this.respond(200, { [field]: list.map(toBody) });
    const body: (Uint8Array | string)[] = [`{"${field}":[`];
    for (let at = 0; at < list.length; at += LIMITS.databasesListedPerTurn) {
      if (at > 0) {
        body.push(",");
        await sleep(this.deps.clock, 0);
      }
      const chunk = list.slice(at, at + LIMITS.databasesListedPerTurn).map(toBody);
      body.push(encodeBody(chunk, "json").subarray("[".length, -"]".length));
    }
    return { status: 200, headers: this.headers(), body: [...body, "]}"] };
  }

  /** Builds a response from rows that are already encoded. */
  spliced(
    fields: EncodedFields,
    facts: ResponseFacts,
    index: LogIndex,
    committedMs?: Milliseconds,
  ): HttpResponse {
    return { status: 200, headers: this.headers(index), body: spliceFields(fields, facts), committedMs };
  }

  headers(index?: LogIndex): readonly string[] {
    const headers = [mediaHeader(this.format)];
    if (index !== undefined) headers.push(indexHeader(index));
    if (this.request.headers.get(CLUSTER_HEADER) === "?") {
      headers.push(`${CLUSTER_HEADER}: ${this.node.clusterId}`);
    }
    return headers;
  }

  /** Returns the field that labels a report about one cluster of a fleet. */
  async clusterLabel(): Promise<{ readonly cluster?: string }> {
    const view = this.node.hasFleetStore() ? await this.node.fleetView("stale") : undefined;
    return view === undefined ? {} : { cluster: view.cluster };
  }

  /**
   * Rejects a request that would silently cover only one of a fleet's clusters, unless the caller asked for that
   * with the header `walraft-scope: cluster`.
   * @param action completes "Cannot …"
   * @param level `stale` suffices after a linearizable read, and needs no leader
   * @throws NodeError fleet_refused
   */
  async requireClusterScope(action: string, level: "linearizable" | "stale" = "linearizable"): Promise<void> {
    if (this.#isScoped) return;
    const view = await this.node.fleetView(level);
    const others = view?.clusters.filter(({ name, state }) => name !== view.cluster && state !== "left") ??
      [];
    if (others.length === 0) return;
    throw new NodeError(
      "fleet_refused",
      `Cannot ${action}: the request would cover only cluster ${view!.cluster}, but its fleet also has ` +
        `${others.map(({ name }) => name).join(", ")}; use the client or the walraft ` +
        `command, or send the request to each cluster with the header ${SCOPE_HEADER}: cluster`,
    );
  }

  /**
   * Rejects a listing that would silently omit a database that is lost or not restored yet. The client then lists as
   * in a fleet of several clusters, where a lost database matters only if it is in the listing's range.
   * @throws NodeError fleet_refused
   */
  async requireNoneMissing(): Promise<void> {
    const view = this.#isScoped ? undefined : await this.node.fleetView("stale");
    if (view?.isRestoring) {
      throw new NodeError(
        "fleet_refused",
        `Cannot list the databases: the cluster ${restoringText(view.cluster)}`,
      );
    }
    if (view?.hasLost !== true) return;
    throw new NodeError(
      "fleet_refused",
      "Cannot list the databases: this cluster lacks one that was moved to it; run walraft fleet to see which, " +
        "and restore or drop it",
    );
  }

  /** Whether a request may cover only this cluster. */
  get #isScoped(): boolean {
    return !this.node.hasFleetStore() || this.request.headers.get(SCOPE_HEADER) === "cluster";
  }
}

/**
 * Throws NodeError wrong_cluster if the caller expects a different cluster. A caller can send `?` as the
 * expected ID to learn this cluster's ID.
 */
export function requireCluster({ headers }: HttpRequest, clusterId: string): void {
  const meant = headers.get(CLUSTER_HEADER);
  if (meant === undefined || meant === "?" || meant === clusterId) return;
  throw new NodeError(
    "wrong_cluster",
    `Cannot serve a client of cluster ${
      meant.slice(0, 100)
    }: this node belongs to cluster ${clusterId}; nothing was done`,
  );
}

const CLUSTER_HEADER = "walraft-cluster";
const SCOPE_HEADER = "walraft-scope";

/** Responses repeat their log index in a header, so that proxies and scripts do not have to parse the body. */
export function indexHeader(index: LogIndex): string {
  return `walraft-index: ${index}`;
}

function unknownQuery(name: string): NodeError {
  const { code, message, details } = badQuery(name, "is not known here");
  return new NodeError(code, message, { ...details, unrecognized: "query_parameter" });
}

function badQuery(name: string, problem: string): NodeError {
  const field = `query.${name.slice(0, 100)}`;
  return new NodeError("bad_request", `The query parameter "${name.slice(0, 100)}" ${problem}`, { field });
}
