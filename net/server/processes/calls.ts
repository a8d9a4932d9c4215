/** The calls between a node's main process and one of its serving processes. */
import type { BufferLimits } from "../../../core/base/resources/buffer_limits.ts";
import type { DatabaseId, Milliseconds } from "../../../core/base/ids.ts";
import type { CancelSignal } from "../../../core/base/ports.ts";
import type { ExecutorSettings } from "../../../core/host/executor/executor_process.ts";
import type {
  BorrowedReads,
  ViewRequest,
  ViewUpdate,
} from "../../../core/node/view_lending/view_messages.ts";
import type { QueryRequest, QueryResponse, WriteRequest, WriteResponse } from "../../../core/service/sql.ts";
import type { HostPort } from "../../common/host_port.ts";
import type { Principal } from "../../common/principal.ts";
import type { TlsFiles } from "../../common/tcp/credentials.ts";
import type { HttpCounts } from "../http/metrics.ts";
import type { RelayClient, RelayServer } from "./relay_calls.ts";

/** A serving process's startup settings, passed as a JSON argument. Other users can see it, so it holds no secret. */
export interface ServingSettings extends
  Pick<
    ExecutorSettings,
    "dataDirectory" | "record" | "nodeProcessId" | "nodeVersion" | "log"
  > {
  /** See `inlineEngineFile`. */
  readonly engineFile: string;
  readonly http: HostPort;
  readonly tls: { readonly files: TlsFiles; readonly allowsClear: boolean } | undefined;
  readonly version: string;
  readonly clusterId: string;
  /** Whether authentication is off. */
  readonly isOpen: boolean;
  readonly allowsProxies: boolean;
  readonly connectionCountMax: number;
  /** Undefined without `--memory`. */
  readonly buffers: BufferLimits | undefined;
  readonly cacheKib: number;
  readonly sessionBytesMax: number;
}

/** A request with its client's token. The main process authenticates and authorizes each one. */
interface Signed<Request> {
  readonly request: Request;
  readonly token: string | undefined;
}

/** What a serving process needs to know about a token in order to run inline queries for it. */
export interface TokenAdmission extends Pick<Principal, "id" | "role" | "grants" | "expiresMs"> {
  /** The admission is void once the notice's `settings` counter differs from this. Undefined if it must not be reused. */
  readonly settings: number | undefined;
}

/** The processes have different clocks, so a commit time crosses the channel as an age. */
export type Aged<Response> = Omit<Response, "committedMs"> & {
  readonly commitAgeMs: Milliseconds | undefined;
};

export function withCommitAge<R extends Pick<WriteResponse, "committedMs">>(
  { committedMs, ...response }: R,
  nowMs: Milliseconds,
): Aged<R> {
  return { ...response, commitAgeMs: committedMs === undefined ? undefined : nowMs - committedMs };
}

export function commitTimeOf({ commitAgeMs }: Aged<object>, nowMs: Milliseconds): Milliseconds | undefined {
  return commitAgeMs === undefined ? undefined : nowMs - commitAgeMs;
}

/** The methods of the main process. */
export interface MainCalls extends RelayServer {
  admit(given: { readonly token: string | undefined }): Promise<TokenAdmission>;
  /** Runs a query. If it may run inline, the response includes the ID of its database. */
  query(
    given: Signed<QueryRequest>,
    signal: CancelSignal,
  ): Promise<QueryResponse & { readonly inlineDatabase: DatabaseId | undefined }>;
  write(given: Signed<WriteRequest>): Promise<Aged<WriteResponse>>;
  lend(request: ViewRequest): Promise<void>;
  /** See `BorrowPlaces`. */
  borrowPlaces(wanted: number): number;
}

export interface Report {
  /** See `ViewRequest.seen`. */
  readonly seen: number;
  readonly http: HttpCounts;
  readonly reads: BorrowedReads;
  /** The size of the responses that clients have not read yet, including all that arrived before this call. */
  readonly responseBytes: number;
  /** The part of `responseBytes` that is charged to each database. */
  readonly databaseBytes: readonly (readonly [database: string, bytes: number])[];
  /** The CPU time that the process's main thread has used since it started. */
  readonly cpuMs: Milliseconds;
}

/** The methods of a serving process. */
export interface ServingCalls extends RelayClient {
  /** Joins the HTTP port, or undoes `leave`. */
  listen(_: null): void;
  update(update: ViewUpdate): void;
  report(_: null): Promise<Report>;
  /** Closes each open connection after its next response, so that a new process gets its share of the clients. */
  shed(_: null): void;
  /** See `HttpServer.shedAll`. */
  shedAll(_: null): void;
  /** See `Acceptor.disconnectAll`. */
  disconnectAll(_: null): void;
  /** Leaves the port, and resolves when the last client has disconnected. */
  leave(_: null): Promise<void>;
  /** See `Acceptor.stop`. */
  stop(drainMs: Milliseconds): Promise<void>;
}
