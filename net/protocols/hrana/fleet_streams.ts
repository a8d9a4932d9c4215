/**
 * Decides which cluster of a fleet serves an HTTP request. A proxy sends the unchanged request from cluster to
 * cluster, so a baton begins with the name of the cluster that issued it, and only that cluster verifies it.
 */
import { NodeError } from "../../../core/base/errors.ts";
import { LIMITS } from "../../../core/base/limits.ts";
import { databaseMoved } from "../../../core/base/failures/move_errors.ts";
import type { FleetCluster } from "../../../core/service/fleet.ts";
import type { NodeService } from "../../../core/service/node_service.ts";
import { ADMIN } from "../../common/principal.ts";
import { FOLLOWS_HEADER, ROUTE_HEADER } from "../../common/proxy_headers.ts";
import type { Access } from "../../server/access/access.ts";
import type { HttpRequest } from "../../server/http/http_message.ts";
import { emptyTransactionOf, hasTransaction } from "./baton.ts";
import type { HranaMessage } from "./service.ts";
import { joinJson, type Json } from "./stream.ts";

const NAMED_BATON = /^([a-z0-9-]+):(.*)$/;
/** Every response that has a baton begins like this. */
const BATON_START = '{"baton":"';
const UTF8 = new TextDecoder();

export class FleetStreams {
  readonly #node: NodeService;
  readonly #access: Access;
  /** This cluster's name, which never changes once it has one. */
  #name: string | undefined;

  constructor(node: NodeService, access: Access) {
    this.#node = node;
    this.#access = access;
  }

  /** @throws NodeError `database_moved` if the request had no effect, and another cluster must serve it */
  async serve(message: HranaMessage, respond: (message: HranaMessage) => Promise<Json>): Promise<Json> {
    const name = this.#name ??= (await this.#node.fleetView("stale"))?.cluster;
    const sent = "baton" in message.request ? message.request.baton : undefined;
    const [, issuer = name, baton = sent] = NAMED_BATON.exec(sent ?? "") ?? [];
    const isForeign = issuer !== name;
    // A transaction must reach its own stream. Otherwise, its write lock would stay until it timed out.
    if (hasTransaction(baton) && emptyTransactionOf(baton) === undefined) {
      if (isForeign) await this.#returnToIssuer(message.database, issuer!);
    } else if (isForeign || this.#node.changeIndex(message.database) === 0) {
      if (message.principal?.credential === undefined) await this.#requireOwner(message);
    }
    const request = sent === undefined ? message.request : { ...message.request, baton };
    const response = await respond(
      { ...message, request, fleet: isForeign ? "foreign_baton" : "own_baton" } as HranaMessage,
    );
    return name === undefined ? response : withNamedBaton(response, name);
  }

  /** A cluster that has left the fleet has no transactions, so the stream then counts as lost. */
  async #returnToIssuer(database: string, issuer: string): Promise<void> {
    const fleet = await this.#node.fleetView("stale");
    const cluster = fleet?.clusters.find(({ name }) => name === issuer);
    if (cluster?.state === "member") throw beganElsewhere(database, cluster);
  }

  async #requireOwner({ database, principal = ADMIN }: HranaMessage): Promise<void> {
    const location = await this.#access.nodeFor(principal).locate(database, LIMITS.moveHoldMsMax).catch(
      (error) => {
        // Each statement reports the missing permission.
        if (!(error instanceof NodeError) || error.code !== "forbidden") throw error;
      },
    );
    if (location?.state === "away") throw databaseMoved(database, location.cluster);
  }
}

function beganElsewhere(database: string, cluster: FleetCluster): NodeError {
  const { details } = databaseMoved(database, cluster);
  const message = `The transaction began in cluster ${cluster.name}; the request had no effect; ` +
    `send it to that cluster, at ${details.location}`;
  return new NodeError("database_moved", message, details);
}

function withNamedBaton(response: Json, cluster: string): Json {
  // A local response begins with two strings, and a forwarded one is a single array of bytes.
  const count = typeof response[0] === "string" ? 2 : 1;
  const head = count === 1 ? response[0] as Uint8Array : joinJson(response.slice(0, count));
  if (UTF8.decode(head.subarray(0, BATON_START.length)) !== BATON_START) return response;
  return [`${BATON_START}${cluster}:`, head.subarray(BATON_START.length), ...response.slice(count)];
}

/** Whether a request is from the nginx rules or from walraft's client, which both prefer a redirect to the relay. */
export function followsMoves({ headers }: Pick<HttpRequest, "headers">): boolean {
  return headers.has(FOLLOWS_HEADER) || headers.has("walraft-cluster");
}

/** Returns the headers with which a proxy can follow an error that ended a whole request. */
export function routeHeaders(error: unknown): string[] {
  const isMoved = error instanceof NodeError && error.code === "database_moved";
  return isMoved ? [`${ROUTE_HEADER}: ${error.details.cluster}`] : [];
}
