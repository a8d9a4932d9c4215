/** The messages between a node that relays and a node of the owning cluster. README.md describes the format. */
import type { StoredChange } from "../../../core/base/tables/compatibility_table.ts";
import type { ErrorRecord } from "../../../core/base/errors.ts";
import type { LogIndex, Milliseconds } from "../../../core/base/ids.ts";
import type { MovedName } from "../../../core/base/names/moved_names.ts";
import type { TokenRow } from "../../../core/base/tables/token_table.ts";
import type { TransactionCall, TransactionResponse } from "../../../core/node/calls/peer_calls.ts";
import type { DatabaseDescription } from "../../../core/service/databases.ts";
import type {
  ActivityReport,
  CancelOutcome,
  QueryRequest,
  QueryResponse,
  WriteRequest,
  WriteResponse,
} from "../../../core/service/sql.ts";
import type { SpooledResult } from "../../../core/sql/values.ts";
import type { Credential } from "../../common/principal.ts";

export const RELAY_PATH = "/v1/fleet/relay";
/** The value of the `upgrade` header. A request field that an older owner must not ignore needs a new version. */
export const RELAY_PROTOCOL = "walraft-relay/1";
/** Sent by a node that dialed a loopback address. */
export const LOCAL_HEADER = "walraft-local";

interface Method<Request, Response> {
  readonly request: Request;
  readonly response: Response;
}

interface OfDatabase {
  readonly database: string;
}

export interface NamePage {
  readonly names: readonly string[];
  readonly moved: readonly MovedName[];
  /** The `after` of the next page, if there is one. */
  readonly next: string | null;
}

/** The only calls that cross clusters. None of them can drop or replace a database. */
export interface RelayMethods {
  query: Method<Omit<QueryRequest, "signal">, QueryResponse>;
  write: Method<WriteRequest, WriteResponse>;
  transaction: Method<TransactionCall, TransactionResponse>;
  describe: Method<OfDatabase, DatabaseDescription>;
  create: Method<OfDatabase & { readonly mustBeNew: boolean }, { index: LogIndex; created: boolean }>;
  activity: Method<OfDatabase & { readonly waiterId?: string | undefined }, ActivityReport>;
  cancel: Method<OfDatabase & { readonly id: string }, CancelOutcome>;
  read_spooled: Method<{ readonly result: SpooledResult; readonly part: number }, Uint8Array>;
  close_spooled: Method<{ readonly result: SpooledResult }, null>;
  /** Returns the compatibility settings that apply to the database. */
  settings: Method<OfDatabase, StoredChange>;

  // The following calls concern a whole cluster.
  /** Returns whether the cluster serves the database. It never needs the fleet's store. */
  has: Method<OfDatabase, boolean>;
  /** Returns a log index that covers every acknowledged write. */
  index: Method<Record<string, never>, LogIndex>;
  /** Lists the names that the credential may see, or all names if there is none. */
  list: Method<{ readonly after: string }, NamePage>;
  account: Method<{ readonly id: string }, TokenRow | null>;
  /** See `Tokens.swapAccount`. */
  swap_account: Method<{ readonly before: TokenRow | null; readonly after: TokenRow }, boolean>;
}

export type RelayMethod = keyof RelayMethods;

export interface RelayCall<M extends RelayMethod = RelayMethod> {
  readonly method: M;
  readonly request: RelayMethods[M]["request"];
  readonly timeoutMs: Milliseconds;
  /** A call needs none if it only reads settings or names, or releases a resource. */
  readonly credential?: Credential | undefined;
}

export type AnyRelayCall = { [M in RelayMethod]: RelayCall<M> }[RelayMethod];

/** `abort` cancels the query with the frame's ID. `null` is a heartbeat. */
export type RelayMessage = RelayCall | "abort" | null;

/**
 * The states of the owner's node, from the most useful to the least. A `stopping` node only finishes transactions.
 * `closed` promises that no call without a response has run, or ever will.
 */
export const LINK_STATES = ["leader", "ready", "unready", "stopping", "closed"] as const;
export type LinkState = typeof LINK_STATES[number];

export type OwnerMessage =
  | readonly [kind: "result", result: unknown]
  | readonly [kind: "error", error: ErrorRecord]
  /** The call did not run, because the owner does not accept the caller's credential. */
  | readonly [kind: "rejected", reason: string]
  /** The call did not run, because the node is stopping. */
  | readonly [kind: "unserved"]
  | readonly [kind: "state", state: LinkState];
