import { NodeError } from "../../../core/base/errors.ts";
import { LIMITS } from "../../../core/base/limits.ts";
import type { Cluster, ClusterStatus, MemberStatus, WantedRole } from "../../../core/service/cluster.ts";
import type { Databases } from "../../../core/service/databases.ts";
import { EMPTY, respond, type Result } from "./result.ts";
import { FailureError } from "./codec/failure.ts";
import { FailureCode } from "./codec/failure_codes.ts";
import { encodeFilesHeads } from "./files_head.ts";
import type { ProtocolVersion } from "./codec/handshake.ts";
import {
  type AddRequest,
  type AssignRequest,
  type ClusterRequest,
  type DumpRequest,
  type RemoveRequest,
  Role,
  type TransferRequest,
  type Unsigned,
  type WeightRequest,
} from "./codec/request.ts";

/**
 * The key under which nodes advertise their dqlite address. Do not rename it, because walraft 0.1 uses this
 * name.
 */
export const ADDRESS_NAME = "wireAddress";

const TIMEOUT_MS = LIMITS.requestMsDefault;

const WANTED_ROLES: Readonly<Record<Role, WantedRole>> = {
  [Role.voter]: "voter",
  [Role.stand_by]: "stand_by",
  [Role.spare]: "spare",
};

/**
 * Handles cluster management requests, which do not need an open database. Any node can serve the read-only
 * requests.
 */
export class ClusterRequests {
  readonly #node: Cluster & Databases;

  constructor(node: Cluster & Databases) {
    this.#node = node;
  }

  async leader(version: ProtocolVersion): Promise<Result> {
    const { leaderId, members } = await this.#node.cluster();
    const leader = members.find(({ id }) => id === leaderId);
    const address = leader?.[ADDRESS_NAME] ?? "";
    if (version === "legacy") return respond({ kind: "node_legacy", address });
    return respond({ kind: "node", nodeId: address === "" ? 0 : leader?.id ?? 0, address });
  }

  /** Lists the members, omitting those that have no dqlite address. */
  async cluster({ format }: ClusterRequest): Promise<Result> {
    const { members } = await this.#node.cluster();
    const nodes = members.flatMap((member) => {
      const address = member[ADDRESS_NAME];
      return address === undefined ? [] : [{ nodeId: member.id, address, role: roleOf(member) }];
    });
    return respond({ kind: "nodes", format, nodes });
  }

  /**
   * Handles an Add request, which succeeds only if the node is already a member. The request lacks the node's
   * Raft address, so it cannot actually add a node. Instead, a walraft node joins on its own. The cluster
   * assigns the node's ID, and the node's startup options set its role.
   */
  async add({ nodeId, address }: AddRequest): Promise<Result> {
    const { members } = await this.#requireLeader();
    const member = members.find((each) => each[ADDRESS_NAME] === address);
    if (member !== undefined && (nodeId === member.id || nodeId === 0)) return EMPTY;
    // The address belongs to a member with a different ID. Reject the request, or the client would keep using
    // an ID that refers to the wrong node or to no node.
    if (member !== undefined) {
      throw rejection(
        `server address already in use: ${address} is member ${member.id} (walraft assigns member IDs)`,
      );
    }
    if (members.some(({ id }) => id === nodeId)) throw rejection("server ID already in use");
    throw rejection(
      `cannot add ${address}: walraft nodes join on their own and are assigned an ID; ` +
        "start the node with --join, and add --role spare to choose its role later",
    );
  }

  /** Changes a member's role. If the new role is voter, this method waits until the member can vote. */
  async assign({ nodeId, role }: AssignRequest): Promise<Result> {
    const { id, role: current } = findMember(await this.#requireLeader(), nodeId, "Resource not found");
    const wanted = WANTED_ROLES[role];
    if (wanted === (current === "leader" ? "voter" : current)) throw rejection("server role is not valid");
    await this.#node.changeMember(id, { role: wanted }, TIMEOUT_MS);
    return EMPTY;
  }

  async remove({ nodeId }: RemoveRequest): Promise<Result> {
    const { id } = findMember(await this.#requireLeader(), nodeId, "server ID is not valid");
    await this.#node.removeMember(id, TIMEOUT_MS);
    return EMPTY;
  }

  async transfer({ nodeId }: TransferRequest): Promise<Result> {
    const status = await this.#requireLeader();
    if (nodeId === 0) {
      await this.#node.transferLeadership(undefined, TIMEOUT_MS);
      return EMPTY;
    }
    const { id, role } = findMember(status, nodeId, "server ID is not valid");
    if (role !== "voter") throw rejection("server ID is not valid");
    await this.#node.transferLeadership(id, TIMEOUT_MS);
    return EMPTY;
  }

  /** Responds from local state, because clients use Describe as a liveness check. */
  describe(): Result {
    return respond({ kind: "metadata", ...this.#node.traits() });
  }

  /** Sets this node's weight. Unlike in dqlite, the weight is replicated and survives a restart. */
  async weight({ weight }: WeightRequest): Promise<Result> {
    const { nodeId } = await this.#node.cluster();
    await this.#node.changeMember(nodeId, { weight }, TIMEOUT_MS);
    return EMPTY;
  }

  /** Returns a consistent snapshot of the database and an empty WAL, as dqlite has done since 1.18.3. */
  async dump({ name }: DumpRequest): Promise<Result> {
    const { bytes, chunks } = await this.#node.backup(name, TIMEOUT_MS);
    return { kind: "stream", chunks: dumpChunks(name, bytes, chunks) };
  }

  async #requireLeader(): Promise<ClusterStatus> {
    const status = await this.#node.cluster();
    if (status.role === "leader") return status;
    throw new NodeError("not_leader", "Cannot change the membership: this node is not the leader");
  }
}

async function* dumpChunks(
  name: string,
  bytes: number,
  chunks: AsyncIterableIterator<Uint8Array>,
): AsyncGenerator<Uint8Array> {
  const [first, second] = encodeFilesHeads([{ name, bytes }, { name: `${name}-wal`, bytes: 0 }]);
  if (first !== undefined) yield first;
  yield* chunks;
  if (second !== undefined) yield second;
}

/** Maps a member's role to dqlite's. A member that is still being promoted is reported as a spare. */
function roleOf({ role }: MemberStatus): Role {
  if (role === "stand_by") return Role.stand_by;
  return role === "leader" || role === "voter" ? Role.voter : Role.spare;
}

function findMember({ members }: ClusterStatus, nodeId: Unsigned, message: string): MemberStatus {
  const member = members.find(({ id }) => id === nodeId);
  if (member === undefined) throw rejection(message);
  return member;
}

function rejection(message: string): FailureError {
  return new FailureError({ code: FailureCode.error, message });
}
