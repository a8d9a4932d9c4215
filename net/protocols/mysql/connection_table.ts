import type { NodeId } from "../../../core/base/ids.ts";
import { NodeError } from "../../../core/base/errors.ts";
import { LIMITS } from "../../../core/base/limits.ts";
import type { Cluster } from "../../../core/service/cluster.ts";
import type { Principal } from "../../common/principal.ts";
import type { MysqlConnection } from "./connection.ts";

/** Ids are unique in the cluster, so that KILL finds its connection from any member: 12 bits of the member, 20 of a counter. */
const COUNTER_BITS = 20;
const COUNTER_MASK = (1 << COUNTER_BITS) - 1;
const MEMBER_MASK = 0xfff;
/** Name of the request that members pass to each other. */
const KILL = "mysql_kill";
const [FOUND, UNKNOWN] = [Uint8Array.of(1), Uint8Array.of(0)];

/** Asked by one connection: stop what another one runs. */
interface KillMessage {
  readonly connectionId: number;
  /** Close it, too. */
  readonly ends: boolean;
  readonly principal: Principal;
}

/** The connections of this node by their ids, and a way to those of other members. */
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

  /** An id that no connection has. */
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

  /**
   * Stops what a connection runs, at whichever member it is: clients open another connection for this, and a load balancer may send
   * that one elsewhere.
   *
   * @param principal who asks: an admin, or the one whose connection it is
   * @returns false when there is no such connection for it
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
      // The member has no port for MySQL any more.
      if (error instanceof NodeError && error.code === "not_found") return false;
      throw error;
    }
  }

  #killHere({ connectionId, ends, principal }: KillMessage): boolean {
    const connection = this.#connections.get(connectionId);
    if (connection === undefined) return false;
    if (principal.role !== "admin" && principal.id !== connection.principal?.id) return false;
    connection.interrupt();
    if (ends) connection.drain();
    return true;
  }
}

function partOf(member: NodeId): number {
  return member & MEMBER_MASK;
}
