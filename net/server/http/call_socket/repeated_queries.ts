/**
 * Saves the work that a call socket's queries have in common. A statement is validated once, and the queries of a
 * group share their authentication and one read round. If validation or authentication fails, the query is served as
 * an ordinary request, which reports the error.
 */
import { andThen, attempt, type MaybePromise } from "../../../../core/base/async/maybe_promise.ts";
import type { Milliseconds } from "../../../../core/base/ids.ts";
import { LIMITS } from "../../../../core/base/limits.ts";
import type { ReadConfirmation } from "../../../../core/service/sql.ts";
import type { SqlParameters } from "../../../../core/sql/values.ts";
import type { Principal } from "../../../common/principal.ts";
import { decodeJsonBody } from "../../api/json_body.ts";
import { toSqlParameters } from "../../api/parameters.ts";
import { QueryRequestBody, toLevel } from "../../api/schemas.ts";
import { type Output, validate } from "../../api/validate.ts";
import { type AppDeps, Exchange, requireCluster } from "../exchange.ts";
import { handleQuery } from "../handlers/query.ts";
import {
  DEFERRED,
  type HttpRequest,
  type HttpResponse,
  type OfferedWitness,
  type QueryGroup,
  type RepeatedQuery,
} from "../http_message.ts";
import { matchRoute, type RouteMatch } from "../router.ts";

/** The parts of the application that these queries use. */
export interface QueryHost {
  /** @throws NodeError */
  authenticate(request: HttpRequest): MaybePromise<Principal>;
  serveOrdinarily(request: HttpRequest, startMs: Milliseconds): MaybePromise<HttpResponse>;
  /** Counts a request to the `query` route, and turns its error into a response. */
  serveQuery(
    request: HttpRequest,
    startMs: Milliseconds,
    run: () => MaybePromise<HttpResponse>,
  ): MaybePromise<HttpResponse>;
}

/** After this long, each query waits for a round of its own, so that its timeout and the overload rules apply. */
const SHARED_WAIT_MS_MAX = 1_000;

type Statement = Output<typeof QueryRequestBody> & ReturnType<typeof toLevel>;

interface ValidQuery {
  readonly request: HttpRequest;
  readonly startMs: Milliseconds;
  readonly statement: Statement;
  readonly parameters: SqlParameters;
  readonly timeoutMs: Milliseconds;
}

interface GroupState {
  readonly group: QueryGroup;
  /** Undefined if the client was rejected. */
  readonly principal: MaybePromise<Principal | undefined>;
  /** The queries that wait for the group's round, "none" if it needs none, or undefined until a query needs it. */
  round: ValidQuery[] | "none" | undefined;
}

export class RepeatedQueries {
  readonly #deps: AppDeps;
  readonly #host: QueryHost;
  readonly #statements = new WeakMap<Uint8Array, Statement>();
  /** A group's queries arrive together, and usually have one path, so only the latest group and path are kept. */
  #latest: GroupState | undefined;
  #route: { readonly path: string; readonly match: RouteMatch } | undefined;

  constructor(deps: AppDeps, host: QueryHost) {
    this.#deps = deps;
    this.#host = host;
  }

  /** Returns `DEFERRED` if the response will go to the query's group. */
  serve(request: HttpRequest, repeated: RepeatedQuery, startMs: Milliseconds): MaybePromise<HttpResponse> {
    const query = this.#validate(request, repeated, startMs);
    if (query === undefined) return this.#host.serveOrdinarily(request, startMs);
    const state = this.#stateOf(request, repeated.group);
    const { principal, group } = state;
    if (principal instanceof Promise) return principal.then((admitted) => this.#run(query, admitted));
    const witnessed = repeated.witness && principal && this.#confirmBy(repeated.witness, query, principal);
    if (witnessed !== undefined) return this.#run(query, principal, witnessed);
    // A lone query is faster with its own round, during which it already runs.
    const sharesRound = query.statement.level === "linearizable" && query.timeoutMs >= SHARED_WAIT_MS_MAX &&
      !group.isAlone && principal !== undefined;
    const round = sharesRound ? state.round ??= this.#startRound(group, principal) : "none";
    if (round === "none") return this.#run(query, principal);
    round.push(query);
    return DEFERRED;
  }

  /** Returns undefined unless the ordinary request would certainly be valid. */
  #validate(
    request: HttpRequest,
    { statement: json, params, timeoutMs }: RepeatedQuery,
    startMs: Milliseconds,
  ): ValidQuery | undefined {
    if (timeoutMs < 1 || timeoutMs > LIMITS.requestMsMax) return undefined;
    try {
      const statement = this.#statements.getOrInsertComputed(json, toStatement);
      return { request, startMs, statement, parameters: toSqlParameters(decodeJsonBody(params)), timeoutMs };
    } catch {
      return undefined;
    }
  }

  #stateOf(request: HttpRequest, group: QueryGroup): GroupState {
    if (this.#latest?.group === group) return this.#latest;
    const checkCluster = (principal: Principal): Principal => {
      requireCluster(request, this.#deps.access.nodeFor(principal).clusterId);
      return principal;
    };
    const principal = attempt<Principal, Principal | undefined>(
      () => andThen(this.#host.authenticate(request), checkCluster),
      (admitted) => admitted,
      () => undefined,
    );
    return this.#latest = { group, principal, round: undefined };
  }

  #confirmBy(
    witness: OfferedWitness,
    { statement }: ValidQuery,
    principal: Principal,
  ): ReadConfirmation | undefined {
    // An end user's call may create its database after the confirmation.
    if (statement.level !== "linearizable" || principal.isEndUser === true) return undefined;
    const confirmation = this.#deps.access.nodeFor(principal).confirmByWitness(witness.claim);
    witness.isNeeded = confirmation !== undefined;
    return confirmation;
  }

  /** The whole group has arrived, so this round covers every write that was acknowledged before a query was sent. */
  #startRound(group: QueryGroup, principal: Principal): ValidQuery[] | "none" {
    // An end user's calls count toward a limit while they wait, and may create their database after the round.
    if (principal.isEndUser === true) return "none";
    const round = this.#deps.access.nodeFor(principal).confirmReads(SHARED_WAIT_MS_MAX);
    if (round === undefined) return "none";
    const queries: ValidQuery[] = [];
    const runAll = (confirmation?: ReadConfirmation): void => {
      for (const query of queries.splice(0)) {
        group.respond(query.request, this.#run(query, principal, confirmation));
      }
    };
    round.then(runAll, () => runAll());
    return queries;
  }

  #run(
    { request, startMs, statement, parameters, timeoutMs }: ValidQuery,
    principal: Principal | undefined,
    confirmation?: ReadConfirmation,
  ): MaybePromise<HttpResponse> {
    if (principal === undefined) return this.#host.serveOrdinarily(request, startMs);
    return this.#host.serveQuery(request, startMs, () => {
      const { route, variable, inner } = this.#matchOf(request);
      const exchange = new Exchange(
        this.#deps,
        { route, variable, inner, principal },
        request,
        "json",
        startMs,
      );
      return handleQuery(exchange, {
        database: exchange.database,
        sql: statement.sql,
        parameters,
        level: statement.level,
        confirmation,
        index: statement.index,
        maxAgeMs: statement.max_age_ms,
        asOf: statement.asOf,
        timeoutMs,
        format: request.repeated!.format,
        rowShape: statement.rows,
        signal: request.signal,
      });
    });
  }

  #matchOf({ method, path }: HttpRequest): RouteMatch {
    if (this.#route?.path !== path) this.#route = { path, match: matchRoute(method, path) };
    return this.#route.match;
  }
}

function toStatement(json: Uint8Array): Statement {
  const body = validate(QueryRequestBody, decodeJsonBody(json));
  return { ...body, ...toLevel(body) };
}
