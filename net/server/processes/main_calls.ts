import type { Clock } from "../../../core/base/ports.ts";
import type { LentViews } from "../../../core/node/view_lending/lent_views.ts";
import type { NodeService } from "../../../core/service/node_service.ts";
import { errorResponse } from "../http/error_response.ts";
import { bodyLength, type HttpHandler, isStream } from "../http/http_message.ts";
import type { Access } from "../access/access.ts";
import type { PendingResponses } from "../sessions/pending_responses.ts";
import { chargedDatabase } from "../http/charged_database.ts";
import { type MainCalls, withCommitAge } from "./calls.ts";

interface MainCallsDeps {
  readonly node: NodeService;
  readonly access: Access;
  readonly app: HttpHandler;
  readonly views: LentViews;
  readonly clock: Clock;
  readonly responses: PendingResponses;
  /** Counts a response toward `responses` until the serving process reports that it was sent. */
  readonly charge: (database: string, bytes: number) => void;
}

/** Returns the methods that run a serving process's queries and writes, with the checks that a client of the main process gets. */
export function sqlCalls(deps: MainCallsDeps): Pick<MainCalls, "admit" | "query" | "write" | "lend"> {
  const { node, access, views, clock, responses, charge } = deps;

  function nodeFor(token: string | undefined, database: string): NodeService | Promise<NodeService> {
    const refusal = responses.refusal(database);
    if (refusal !== undefined) throw refusal;
    const principal = access.admit(token);
    return principal instanceof Promise
      ? principal.then((each) => access.nodeFor(each))
      : access.nodeFor(principal);
  }

  return {
    lend: (request) => views.lend(request),
    async admit({ token }) {
      // A spare has no databases, so it would not notice a revocation.
      const settings = node.runsHere("read") ? views.watchSettings() : undefined;
      const { id, role, grants, expiresMs, isEndUser } = await access.admit(token);
      // An end user's limits are kept in the main process, so all of their queries must run there.
      return { id, role, grants: isEndUser ? [] : grants, expiresMs, settings };
    },
    async query({ request, token }, signal) {
      const response = await (await nodeFor(token, request.database)).query({ ...request, signal });
      const bytes = response.fields.bytes.length;
      const rejection = responses.queryRejection(request.database, bytes);
      if (rejection !== undefined) throw rejection;
      charge(request.database, bytes);
      return { ...response, inlineDatabase: views.inlineDatabaseOf(request) };
    },
    async write({ request, token }) {
      const response = await (await nodeFor(token, request.database)).write(request);
      charge(request.database, response.fields.bytes.length);
      return withCommitAge(response, clock.nowMs());
    },
  };
}

/** Returns the application for relayed requests, with the response budget that a connection would apply. */
export function relayedApp({ app, responses, charge }: MainCallsDeps): HttpHandler {
  return async (request) => {
    const refusal = responses.refusal();
    const response = refusal === undefined ? await app(request) : errorResponse(refusal, "json");
    if (!isStream(response.body)) charge(chargedDatabase(request), bodyLength(response.body));
    return response;
  };
}
