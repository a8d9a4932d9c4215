import type { NodeId } from "../../../core/base/ids.ts";
import { NodeError } from "../../../core/base/errors.ts";
import { LIMITS } from "../../../core/base/limits.ts";
import type { Cluster } from "../../../core/service/cluster.ts";
import type { Principal } from "../../common/principal.ts";
import type { MysqlConnection } from "./connection.ts";

/**
 * A connection id consists of 12 bits of the node id and a 20-bit counter, so KILL can locate the connection
 * from any node.
 */
const COUNTER_BITS = 20;
const COUNTER_MASK = (1 << COUNTER_BITS) - 1;
const MEMBER_MASK = 0xfff;
/** The name under which KILL requests are forwarded between nodes. */
const KILL = "mysql_kill";
const [FOUND, UNKNOWN] = [Uint8Array.of(1), Uint8Array.of(0)];

/** A request to interrupt the statement that a connection is running. */
interface KillMessage {
  readonly connectionId: number;
  /** Whether to close the connection as well. */
  readonly ends: boolean;
  readonly principal: Principal;
}

/** Tracks this node's connections by id and forwards KILL requests for connections on other nodes. */
export class ConnectionTable {
  readonly #node: Cluster;
  readonly #connections = new Map<number, MysqlConnection>();
  #counter = 0;

  constructor(node: Cluster) {
    this.#node = node;
    node.handleForwarded(KILL, (body) => {
      const message = JSON.parse(new TextDecoder().decode(body)) as KillMessage;
      return Promise.resolve(this.#killHere(message) ? FOUND : UNKNOWN);
    });
  }

  /** Returns an unused connection id. */
  next(): number {
    for (;;) {
      this.#counter = (this.#counter + 1) & COUNTER_MASK;
      const id = partOf(this.#node.nodeId) * 2 ** COUNTER_BITS + this.#counter;
      if (!this.#connections.has(id)) return id;
    }
  }

  add(id: number, connection: MysqlConnection): void {
    this.#connections.set(id, connection);
  }

  remove(id: number): void {
    this.#connections.delete(id);
  }

  /** Interrupts a connection of this node, and closes it without a response. */
  abort(id: number): void {
    const connection = this.#connections.get(id);
    connection?.interrupt();
    connection?.closeAfterResponse();
    connection?.close();
  }

  /**
   * Interrupts the statement that a connection is running, even if the connection is on another node. Clients
   * send KILL over a second connection, which a load balancer may route to a different node.
   * @param principal the requester, which must be an admin or the owner of the connection
   * @returns false if the connection does not exist or the requester may not kill it
   */
  async kill(connectionId: number, ends: boolean, principal: Principal): Promise<boolean> {
    const message: KillMessage = { connectionId, ends, principal };
    const part = Math.floor(connectionId / 2 ** COUNTER_BITS);
    if (part === partOf(this.#node.nodeId)) return this.#killHere(message);
    const member = (await this.#node.cluster()).members.find(({ id }) => partOf(id) === part);
    if (member === undefined) return false;
    const passed = { protocol: KILL, body: new TextEncoder().encode(JSON.stringify(message)) };
    try {
      return (await this.#node.forward(member.id, passed, LIMITS.requestMsDefault))[0] === FOUND[0];
    } catch (error) {
      // The node no longer serves the MySQL protocol.
      if (error instanceof NodeError && error.code === "not_found") return false;
      throw error;
    }
  }

  #killHere({ connectionId, ends, principal }: KillMessage): boolean {
    const connection = this.#connections.get(connectionId);
    if (connection === undefined) return false;
    if (principal.role !== "admin" && principal.id !== connection.principal?.id) return false;
    connection.interrupt();
    if (ends) connection.closeAfterResponse();
    return true;
  }
}

function partOf(member: NodeId): number {
  return member & MEMBER_MASK;
}
