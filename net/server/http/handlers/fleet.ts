import { NodeError } from "../../../../core/base/errors.ts";
import { restoringText } from "../../../../core/base/failures/move_errors.ts";
import type { FleetCluster, FleetStep, FleetSteps } from "../../../../core/service/fleet.ts";
import { FleetStepRequestBody } from "../../api/fleet_schemas.ts";
import type { ResponseBody } from "../../api/response_schemas.ts";
import { FleetQuery, MovedQuery } from "../../api/schemas.ts";
import type { Exchange } from "../exchange.ts";
import { type HttpResponse, JSON_HEADER } from "../http_message.ts";

/** `GET /v1/fleet` */
export async function fleet(exchange: Exchange): Promise<HttpResponse> {
  const view = await exchange.node.fleetView(exchange.query(FleetQuery).level);
  const fleet = view === undefined ? null : {
    id: view.id,
    cluster: view.cluster,
    clusters: view.clusters.map(toClusterBody),
    problem: view.problem,
  };
  return exchange.respond(200, { fleet } satisfies ResponseBody<"FleetView">);
}

/** `GET /v1/fleet/options` */
export function fleetOptions(exchange: Exchange): HttpResponse {
  exchange.requireAdmin("read the node's options");
  const { access, version } = exchange.deps;
  const body: ResponseBody<"FleetOptions"> = { version, options: access.sharedOptions() };
  return exchange.respond(200, body);
}

/** `GET /v1/fleet/moved` */
export async function listMoved(exchange: Exchange): Promise<HttpResponse> {
  const details = await exchange.node.describeMoved(exchange.query(MovedQuery));
  // Every client needs this route to list a fleet, whereas a restore needs only the cluster's own listing.
  const view = await exchange.node.fleetView();
  if (view?.isRestoring) {
    throw new NodeError("fleet_unavailable", `The cluster ${restoringText(view.cluster)}`);
  }
  const names = details.map(({ name }) => name);
  return exchange.respond(200, { names, details } satisfies ResponseBody<"MovedList">);
}

/** `GET /v1/databases/{database}/location` */
export async function locate(exchange: Exchange): Promise<HttpResponse> {
  const location = await exchange.node.locate(exchange.database, exchange.timeoutMs);
  const body: ResponseBody<"Location"> = { state: location.state };
  if (location.state === "away") body.cluster = toClusterBody(location.cluster);
  else if (location.state !== "unowned" && location.arrival !== undefined) {
    const { from, index, wallMs } = location.arrival;
    body.arrival = { from, index, time: new Date(wallMs).toISOString() };
  }
  return exchange.respond(200, body);
}

function toClusterBody({ name, clusterId, urls, state }: FleetCluster) {
  return { name, cluster_id: clusterId, urls: [...urls], state };
}

/** `POST /v1/fleet/steps`. The response is always JSON, with pages in Base64. */
export async function fleetStep(exchange: Exchange): Promise<HttpResponse> {
  const { step, timeout_ms: timeoutMs, ...fields } = await exchange.body(FleetStepRequestBody);
  const request = "pages" in fields ? { ...fields, pages: decodePages(fields.pages) } : fields;
  const response = await exchange.node.fleetStep(
    step,
    request as FleetSteps[FleetStep]["request"],
    timeoutMs,
  );
  const text = JSON.stringify(response, (_, value) => value instanceof Uint8Array ? value.toBase64() : value);
  return { status: 200, headers: [JSON_HEADER], body: [new TextEncoder().encode(text)] };
}

function decodePages(text: string): Uint8Array {
  try {
    return Uint8Array.fromBase64(text);
  } catch {
    throw new NodeError("bad_request", 'Field "pages" must be Base64', { field: "pages" });
  }
}
