import type { MaybePromise } from "../../../core/base/async/maybe_promise.ts";
import { NodeError, toErrorRecord } from "../../../core/base/errors.ts";
import type { Milliseconds } from "../../../core/base/ids.ts";
import { LIMITS } from "../../../core/base/limits.ts";
import type { Clock } from "../../../core/base/ports.ts";
import { replacing } from "../../../core/base/replacing.ts";
import type { TransactionCall, TransactionResponse } from "../../../core/node/calls/peer_calls.ts";
import { RemoteTransaction } from "../../../core/node/calls/remote_transactions.ts";
import { optionsToComments } from "./option_comments.ts";
import { RoutedTransaction } from "../../../core/node/fleet/routed_transaction.ts";
import type { NodeService } from "../../../core/service/node_service.ts";
import type {
  QueryRequest,
  QueryResponse,
  Transaction,
  TransactionOptions,
} from "../../../core/service/sql.ts";
import type { EncodedFields, SpooledResult } from "../../../core/sql/values.ts";
import type { Principal } from "../../common/principal.ts";
import { LinkFailure, type RelayLink } from "./relay_link.ts";
import type { RelayCall, RelayMethod, RelayMethods } from "./relay_protocol.ts";
import type { RelayRoutes, Route } from "./relay_routes.ts";

export interface RelayedCallsDeps {
  readonly node: NodeService;
  readonly routes: RelayRoutes;
  readonly clock: Clock;
}

type TransactionCalls = ConstructorParameters<typeof RemoteTransaction>[0]["calls"];

/** The link over which each of the owners' spooled results can be read. */
const SPOOLS = new WeakMap<SpooledResult, RelayLink>();
/** See `HeldTransactions.newKey`. */
let lastKey = 0;

/**
 * Returns the node for one client, with the SQL of other clusters' databases going to their owners. Every other
 * method still fails with `database_moved`. The caller adds this cluster's permission checks.
 * @param client is read on each call, because a libSQL stream can switch tokens
 */
export function relayingNode(deps: RelayedCallsDeps, client: Pick<Principal, "credential">): NodeService {
  const { node } = deps;
  const calls = new RelayedCalls(deps, client);
  return replacing<NodeService>(node, {
    query: (request) =>
      calls.run(request.database, () => node.query(request), (to) => calls.query(to, request)),
    write: async (request) =>
      await calls.run(request.database, () => node.write(request), (to) => {
        const activityId = request.activityId && toOwnerId(to, request.activityId);
        return calls.send(to, "write", { ...request, activityId }, request.timeoutMs);
      }),
    beginTransaction: (database, options) => calls.beginTransaction(database, options),
    describeDatabase: async (database) =>
      await calls.run(
        database,
        () => node.describeDatabase(database),
        (to) => calls.send(to, "describe", { database }),
      ),
    createDatabase: async (database, mustBeNew, timeoutMs, key) =>
      await calls.run(
        database,
        () => node.createDatabase(database, mustBeNew, timeoutMs, key),
        (to) => calls.send(to, "create", { database, mustBeNew }, timeoutMs),
      ),
    activity: async (database, waiterId) =>
      await calls.run(database, () => node.activity(database, waiterId), async (to) => {
        const report = await calls.send(to, "activity", {
          database,
          waiterId: waiterId && toOwnerId(to, waiterId),
        });
        const activities = report.activities.map(({ id, waitsFor, ...rest }) => (
          { ...rest, id: fromOwnerId(to, id), waitsFor: waitsFor && fromOwnerId(to, waitsFor) }
        ));
        return { ...report, activities };
      }),
    cancel: async (database, id) =>
      await calls.run(
        database,
        () => node.cancel(database, id),
        (to) => calls.send(to, "cancel", { database, id: toOwnerId(to, id) }),
      ),
    readSpooled: (result, part) => calls.readSpooled(result, part),
    closeSpooled(result) {
      const link = SPOOLS.get(result);
      if (link === undefined) return node.closeSpooled(result);
      // The owner also releases the result when the link closes.
      link.call({ method: "close_spooled", request: { result }, timeoutMs: 0 }).catch(() => {});
    },
  });
}

class RelayedCalls {
  readonly #deps: RelayedCallsDeps;
  readonly #client: Pick<Principal, "credential">;

  constructor(deps: RelayedCallsDeps, client: Pick<Principal, "credential">) {
    this.#deps = deps;
    this.#client = client;
  }

  run<T>(database: string, here: () => MaybePromise<T>, away: (route: Route) => Promise<T>): MaybePromise<T> {
    const { routes } = this.#deps;
    return routes.follow(database, () => {
      const route = routes.of(database);
      return route === undefined ? here() : away(route);
    });
  }

  send<M extends RelayMethod>(
    route: Route,
    method: M,
    request: RelayMethods[M]["request"],
    timeoutMs: Milliseconds = LIMITS.requestMsDefault,
  ): Promise<RelayMethods[M]["response"]> {
    return this.#deps.routes.send(route, this.#callOf(method, request, timeoutMs));
  }

  #callOf<M extends RelayMethod>(
    method: M,
    request: RelayMethods[M]["request"],
    timeoutMs: Milliseconds,
  ): RelayCall<M> {
    return { method, request: optionsToComments(request), timeoutMs, credential: this.#client.credential };
  }

  async query(route: Route, { signal, ...request }: QueryRequest): Promise<QueryResponse> {
    const call = this.#callOf("query", request, request.spooling?.totalMs ?? request.timeoutMs);
    let link: RelayLink | undefined;
    const response = await this.#deps.routes.send(route, call, signal, (each) => link = each);
    noteSpool(response.fields, link!);
    return response;
  }

  async readSpooled(result: SpooledResult, part: number): Promise<Uint8Array> {
    const link = SPOOLS.get(result);
    if (link === undefined) return await this.#deps.node.readSpooled(result, part);
    try {
      return await link.call(this.#callOf("read_spooled", { result, part }, LIMITS.requestMsDefault));
    } catch (cause) {
      if (!(cause instanceof LinkFailure)) throw cause;
      const message = `Cannot return the rest of the result from another cluster (${cause.message})`;
      throw new NodeError("timeout", `${message}; run the query again`, {}, { cause });
    }
  }

  /** A transaction follows a move until its first statement has run. Later, a move ends it with a conflict. */
  async beginTransaction(database: string, options: TransactionOptions): Promise<Transaction> {
    const { node, routes, clock } = this.#deps;
    const begin = (): Promise<Transaction> => {
      const route = routes.of(database);
      if (route === undefined) return node.beginTransaction(database, options);
      const activityId = options.activityId && toOwnerId(route, options.activityId);
      const deps = { calls: this.#transactionCalls(route), clock, key: ++lastKey };
      return RemoteTransaction.begin(deps, database, { ...options, activityId });
    };
    return new RoutedTransaction(await routes.follow(database, begin), {
      database,
      begin,
      hold: async (call) => await routes.follow(database, call),
      afterSeal: () => Promise.resolve(),
    });
  }

  /** A transaction stays on the link where it began. The owner rolls it back if that link closes. */
  #transactionCalls(route: Route): TransactionCalls {
    const { routes, clock } = this.#deps;
    let link: RelayLink | undefined;
    const step = async (request: TransactionCall, timeoutMs: Milliseconds): Promise<TransactionResponse> => {
      const call = this.#callOf("transaction", request, timeoutMs);
      const response = request.step === "begin"
        ? await routes.send(route, call, undefined, (each) => link = each)
        : await link!.call(call).catch((error) => afterFailedStep(route, link!, request, error));
      noteSpool(response.fields, link!);
      return response;
    };
    return {
      atLeader: (_, request, deadlineMs) => step(request as TransactionCall, deadlineMs - clock.nowMs()),
      to: (_, __, request, timeoutMs = LIMITS.requestMsDefault) =>
        step(request as TransactionCall, timeoutMs),
    } as TransactionCalls;
  }
}

/** Ends the transaction. Throws only if it may have committed, which `RemoteTransaction` then reports. */
function afterFailedStep(
  { database, cluster }: Route,
  link: RelayLink,
  request: Exclude<TransactionCall, { step: "begin" }>,
  error: unknown,
): TransactionResponse {
  const id = request.id ?? 0;
  link.call({ method: "transaction", request: { step: "rollback", id }, timeoutMs: 0 }).catch(() => {});
  if (request.step === "commit" && !(error instanceof LinkFailure && error.outcome !== "unknown")) {
    throw error;
  }
  const message = `Cannot continue the transaction in cluster ${cluster}, which has database ${database}`;
  const failure = error instanceof LinkFailure
    ? new NodeError(
      "transaction_conflict",
      `${message} (${error.message}); nothing was committed; run it again`,
    )
    : error;
  return { holder: 0, id, isOpen: false, error: toErrorRecord(failure) };
}

function noteSpool(fields: EncodedFields | undefined, link: RelayLink): void {
  if (fields?.spooled !== undefined) SPOOLS.set(fields.spooled, link);
}

/** An ID that a protocol assigned, such as `mysql-7`, is unique only in its cluster. A node's IDs start with a digit. */
function toOwnerId({ from }: Route, id: string): string {
  return /^\d/.test(id) ? id : `${id}.${from}`;
}

function fromOwnerId({ from, cluster }: Route, id: string): string {
  if (id.endsWith(`.${from}`)) return id.slice(0, -1 - from.length);
  return /^\d|\./.test(id) ? id : `${id}.${cluster}`;
}
