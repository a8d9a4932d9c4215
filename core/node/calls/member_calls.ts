import { NodeError } from "../../base/errors.ts";
import type { Milliseconds, NodeId } from "../../base/ids.ts";
import type { Caller, Transport } from "../../base/ports.ts";
import type { Driver } from "../../group/driver.ts";
import type { KnownMembers } from "../../group/members/known_members.ts";
import type { QuorumContact } from "../../group/members/quorum_contact.ts";
import type { NodeRuntimeOptions } from "../node_runtime_options.ts";
import type { WriteRequest } from "../../service/sql.ts";
import {
  decodeResponse,
  encodeRequest,
  type PeerHandlers,
  type PeerMethod,
  type PeerMethods,
  servePeerCall,
} from "./peer_calls.ts";

export interface MemberCallsDeps extends Pick<NodeRuntimeOptions, "clock" | "nodeId"> {
  readonly transport: Pick<Transport, "doubt">;
  readonly remote: RemoteCalls;
  /** The answers of this node, also to itself. */
  readonly handlers: PeerHandlers;
  readonly driver: Pick<Driver, "role" | "leader">;
  readonly known: Pick<KnownMembers, "httpAddressOf">;
  readonly quorum: Pick<QuorumContact, "loss">;
}

/** Time limit of calls between members: for a few pages, an entry, or the opening of views of all databases. */
const MEMBER_CALL_MS_MAX = 10_000;
/** How long to wait before looking for a leader again. */
const RETRY_MS = 20;
/**
 * The member that is asked gives up at the time limit, and knows whether anything was logged: its answer is waited for. Else a
 * statement that ran too long would count as a write of unknown fate, which clients repeat.
 */
const VERDICT_MS_MAX = 500;

/** Calls to other members, with the types of what is asked and answered. */
export class RemoteCalls {
  readonly #transport: Pick<Transport, "call">;

  constructor(transport: Pick<Transport, "call">) {
    this.#transport = transport;
  }

  async to<M extends PeerMethod>(
    member: NodeId,
    method: M,
    request: PeerMethods[M]["request"],
    timeoutMs: Milliseconds = MEMBER_CALL_MS_MAX,
  ): Promise<PeerMethods[M]["answer"]> {
    const body = encodeRequest<M>(request, timeoutMs);
    return decodeResponse<M>(await this.#transport.call(member, method, body, timeoutMs + VERDICT_MS_MAX));
  }
}

/** Calls to any member, this one included, and to the leader, whoever that is. */
export class MemberCalls {
  readonly #deps: MemberCallsDeps;
  /** Waiting for a leader. */
  readonly #sleepers = new Set<() => void>();
  /** The last one that was known. */
  #leader: NodeId = 0;
  #isStopped = false;

  constructor(deps: MemberCallsDeps) {
    this.#deps = deps;
  }

  /** Asks one member; this one is asked without a way over the network. */
  async to<M extends PeerMethod>(
    member: NodeId,
    method: M,
    request: PeerMethods[M]["request"],
    timeoutMs: Milliseconds = MEMBER_CALL_MS_MAX,
  ): Promise<PeerMethods[M]["answer"]> {
    const { remote, handlers, nodeId } = this.#deps;
    if (member !== nodeId) return await remote.to(member, method, request, timeoutMs);
    return await handlers[method](request, timeoutMs, { id: nodeId });
  }

  /**
   * Has it done where it can be done: here when this node leads, else at the leader. A request is passed on once; the other
   * side never passes it further. It is tried again until the deadline, because elections end, or until it is clear that none can
   * be won: when the answer says that nothing happened, or when it does no harm to do it twice.
   */
  async atLeader<M extends PeerMethod>(
    method: M,
    request: PeerMethods[M]["request"],
    deadlineMs: Milliseconds,
  ): Promise<PeerMethods[M]["answer"]> {
    const { clock, quorum } = this.#deps;
    let unknown: NodeError | undefined;
    // "Nothing happened" is true of the last attempt only.
    const ofAll = (last: NodeError): NodeError => last.retry === "safe" ? unknown ?? last : last;
    for (;;) {
      if (this.#isStopped) throw ofAll(new NodeError("stopping", "The node is stopping; nothing was logged"));
      const { loss } = quorum;
      if (loss !== undefined) throw ofAll(loss);
      try {
        return await this.#atPresentLeader(method, request, deadlineMs - clock.nowMs());
      } catch (error) {
        if (!(error instanceof NodeError)) throw error;
        if (error.mayHaveCommitted && !READS.has(method)) unknown = error;
        const hasNotHappened = error.code === "not_leader" || error.code === "no_leader";
        const mayTryAgain = hasNotHappened ||
          (error.code === "commit_unknown" && isRetryable(method, request));
        if (!mayTryAgain || clock.nowMs() + RETRY_MS >= deadlineMs) throw this.#withLeader(ofAll(error));
      }
      await this.#sleep();
    }
  }

  async #atPresentLeader<M extends PeerMethod>(
    method: M,
    request: PeerMethods[M]["request"],
    timeoutMs: Milliseconds,
  ): Promise<PeerMethods[M]["answer"]> {
    const { nodeId, handlers, driver: { role, leader } } = this.#deps;
    if (role === "leader") return await handlers[method](request, timeoutMs, { id: nodeId });
    if (leader === 0) throw new NodeError("no_leader", "No leader is known; nothing was logged; try again");
    try {
      return await this.to(leader, method, request, Math.max(1, timeoutMs));
    } catch (error) {
      if (!(error instanceof NodeError) || error.code !== "stopping") throw error;
      // A leader that is shutting down logged nothing, and the next one can be asked.
      throw new NodeError("not_leader", error.message, error.details, { cause: error });
    }
  }

  /** Serves a call of another node. */
  serve(from: Caller, method: string, body: Uint8Array): Promise<Uint8Array> {
    if (!this.#isStopped) return servePeerCall(this.#deps.handlers, from, method, body);
    return Promise.reject(new NodeError("not_leader", "The node is stopping; nothing was logged"));
  }

  /** Ends every wait for a leader. */
  stop(): void {
    this.#isStopped = true;
    this.#wake();
  }

  /**
   * A leader is known now: who waits for one looks at once. Who waits for an answer of the one before may wait in vain, for a
   * machine that dies without a word closes no connection.
   */
  onLeader(leader: NodeId): void {
    const before = this.#leader;
    this.#leader = leader;
    if (before !== 0 && before !== leader) this.#deps.transport.doubt(before);
    this.#wake();
  }

  #wake(): void {
    for (const wake of [...this.#sleepers]) wake();
  }

  #sleep(): Promise<void> {
    return new Promise((resolve) => {
      const wake = (): void => {
        cancel();
        this.#sleepers.delete(wake);
        resolve();
      };
      const cancel = this.#deps.clock.after(RETRY_MS, wake);
      this.#sleepers.add(wake);
    });
  }

  #withLeader(error: NodeError): NodeError {
    const { driver, known } = this.#deps;
    const leader = known.httpAddressOf(driver.leader);
    if (leader === undefined || error.details.leader !== undefined) return error;
    return new NodeError(error.code, error.message, { ...error.details, leader }, { cause: error });
  }
}

const READS: ReadonlySet<PeerMethod> = new Set([
  "query",
  "list_databases",
  "describe_database",
  "members",
  "rollback_check",
  "queued_write",
]);

/** Whatever became of it the first time. */
function isRetryable<M extends PeerMethod>(method: M, request: PeerMethods[M]["request"]): boolean {
  return READS.has(method) || (request as Partial<WriteRequest>).idempotencyKey !== undefined;
}
