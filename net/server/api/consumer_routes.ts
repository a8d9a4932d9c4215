/** The routes for the named consumers of a change feed. `routes.ts` includes them in its table. */
import type { Route } from "./route.ts";
import { CHANGE, LEADER } from "./route_errors.ts";

const CONSUMERS = "/v1/databases/{database}/consumers";

export const CONSUMER_ROUTES: readonly Route[] = [
  {
    id: "list_consumers",
    method: "GET",
    path: CONSUMERS,
    needs: "read",
    summary: "List the named consumers of the database's change feed, with their positions and lag",
    query: "TimeoutQuery",
    status: 200,
    response: "ConsumerList",
    errors: ["database_not_found", ...LEADER],
  },
  {
    id: "acknowledge",
    method: "PUT",
    path: `${CONSUMERS}/{consumer}`,
    needs: "write",
    summary:
      "Create a consumer, or move its position forward. Every node keeps the history after the position",
    query: "AcknowledgeQuery",
    status: 200,
    response: "Consumer",
    errors: ["database_not_found", ...CHANGE],
  },
  {
    id: "delete_consumer",
    method: "DELETE",
    path: `${CONSUMERS}/{consumer}`,
    needs: "write",
    summary: "Delete a consumer and release its history",
    query: "TimeoutQuery",
    status: 200,
    response: "ConsumerDeletion",
    errors: CHANGE,
  },
];
