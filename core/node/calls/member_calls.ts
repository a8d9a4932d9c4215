import { requestRejection } from "../../base/resources/buffer_limits.ts";
import { NodeError } from "../../base/errors.ts";
import type { Milliseconds, NodeId } from "../../base/ids.ts";
import { LIMITS } from "../../base/limits.ts";
import type { Caller, Transport } from "../../base/ports.ts";
import type { Driver } from "../../group/driver.ts";
import type { KnownMembers } from "../../group/members/known_members.ts";
import type { QuorumContact } from "../../group/members/quorum_contact.ts";
import type { NodeRuntimeOptions } from "../node_runtime_options.ts";
import type { WriteRequest } from "../../service/sql.ts";
import { isResponseTooLarge, tooLargeToForward } from "./forwarded_results.ts";
import {
  decodeResponse,
  encodeRequest,
  type PeerHandlers,
  type PeerMethod,
  type PeerMethods,
  servePeerCall,
} from "./peer_calls.ts";
import { sleepUntil } from "../../base/async/sleep.ts";

interface MemberCallsDeps
  extends Pick<NodeRuntimeOptions, "clock" | "nodeId" | "requestBudget" | "electionTimeoutMs"> {
  readonly transport: Pick<Transport, "doubt">;
  readonly remote: RemoteCalls;
  /** This node's handlers. They also serve the calls that this node makes to itself. */
  readonly handlers: PeerHandlers;
  readonly driver: Pick<Driver, "role" | "leader">;
  readonly known: Pick<KnownMembers, "httpAddressOf">;
  readonly quorum: Pick<QuorumContact, "loss">;
}

/**
 * The default time limit for peer calls. It is enough to fetch a few pages or an entry, or to open a view of
 * every database.
 */
const MEMBER_CALL_MS_MAX = 10_000;
/** How long to wait before looking for a leader again. */
const RETRY_MS = 20;
/**
 * Extra time to wait for a response after a call's time limit. At the limit, the called node stops and
 * reports whether it wrote to the Raft log. If the caller missed that report, a timed-out statement would
 * appear to have an unknown outcome, and the client would retry it.
 */
const VERDICT_MS_MAX = 500;

/** Makes typed calls to other nodes. */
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
  ): Promise<PeerMethods[M]["response"]> {
    const body = encodeRequest<M>(request, timeoutMs);
    return decodeResponse<M>(await this.#transport.call(member, method, body, timeoutMs + VERDICT_MS_MAX));
  }
}

/** Makes calls to any node, including this one, or to the current leader. */
export class MemberCalls {
  readonly #deps: MemberCallsDeps;
  /** The wake-up callbacks of calls that are waiting for a leader. */
  readonly #sleepers = new Set<() => void>();
  /** The forwarded calls that stop waiting after a leader change. */
  readonly #forwarded = new Set<{ readonly to: NodeId; readonly reject: (error: NodeError) => void }>();
  /** The functions that cancel the timers of `#abandon`. */
  readonly #timers = new Set<() => void>();
  /** The last known leader. */
  #leader: NodeId = 0;
  /** Whether that leader has begun to transfer leadership. */
  #isTransferring = false;
  /** The number of client requests that this node is serving for other nodes. */
  #servedCount = 0;
  #isDraining = false;
  #isStopped = false;

  constructor(deps: MemberCallsDeps) {
    this.#deps = deps;
  }

  /** Calls one node. A call to this node bypasses the network. */
  async to<M extends PeerMethod>(
    member: NodeId,
    method: M,
    request: PeerMethods[M]["request"],
    timeoutMs: Milliseconds = MEMBER_CALL_MS_MAX,
  ): Promise<PeerMethods[M]["response"]> {
    const { remote, handlers, nodeId } = this.#deps;
    if (member !== nodeId) return await remote.to(member, method, request, timeoutMs);
    return await handlers[method](request, timeoutMs, { id: nodeId });
  }

  /**
   * Runs a call on the leader, which may be this node. A request is forwarded at most one hop. The call is
   * retried if it is idempotent, or if the error guarantees that it had no effect. Retries continue through
   * an election. They stop at the deadline, or when it is clear that no leader can be elected.
   */
  async atLeader<M extends PeerMethod>(
    method: M,
    request: PeerMethods[M]["request"],
    deadlineMs: Milliseconds,
  ): Promise<PeerMethods[M]["response"]> {
    const { clock, quorum } = this.#deps;
    let unknown: NodeError | undefined;
    // Chooses the error to report. The last attempt may be safe to retry while an earlier attempt has an
    // unknown outcome. In that case, report the unknown outcome.
    const ofAll = (last: NodeError): NodeError => last.retry === "safe" ? unknown ?? last : last;
    for (;;) {
      if (this.#isStopped) throw ofAll(new NodeError("stopping", "The node is stopping; nothing was logged"));
      const { loss } = quorum;
      if (loss !== undefined) throw ofAll(loss);
      try {
        return await this.#atPresentLeader(method, request, deadlineMs - clock.nowMs());
      } catch (error) {
        if (!(error instanceof NodeError)) throw error;
        if (method === "query" && isResponseTooLarge(error)) throw this.#withLeader(tooLargeToForward());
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
  ): Promise<PeerMethods[M]["response"]> {
    const { nodeId, handlers, driver: { role, leader } } = this.#deps;
    if (role === "leader") return await handlers[method](request, timeoutMs, { id: nodeId });
    if (leader === 0) throw new NodeError("no_leader", "No leader is known; nothing was logged; try again");
    try {
      const response = this.to(leader, method, request, Math.max(1, timeoutMs));
      return await (OUTLAST_LEADERSHIP.has(method) ? response : this.#whileLeading(leader, response));
    } catch (error) {
      if (!(error instanceof NodeError) || error.code !== "stopping") throw error;
      // A leader that returns `stopping` wrote nothing to the Raft log, so the call can be retried on the
      // next leader.
      throw new NodeError("not_leader", error.message, error.details, { cause: error });
    }
  }

  #whileLeading<T>(to: NodeId, response: Promise<T>): Promise<T> {
    return new Promise((resolve, reject) => {
      const call = { to, reject };
      this.#forwarded.add(call);
      response.then(resolve, reject).then(() => this.#forwarded.delete(call));
    });
  }

  /**
   * Fails the calls to a former leader after an election timeout. A healthy node responds within that time, so
   * a leadership transfer leaves no write in doubt.
   */
  #abandon(former: NodeId): void {
    const { clock, electionTimeoutMs } = this.#deps;
    const calls = [...this.#forwarded].filter(({ to }) => to === former);
    if (calls.length === 0) return;
    const cancel = clock.after(electionTimeoutMs, () => {
      this.#timers.delete(cancel);
      if (this.#leader === former) return;
      const message = `Node ${former} lost leadership and did not respond within ${electionTimeoutMs} ms; ` +
        "the request may or may not have taken effect";
      for (const { reject } of calls) reject(new NodeError("commit_unknown", message));
    });
    this.#timers.add(cancel);
  }

  /** Serves a call from another node. */
  serve(from: Caller, method: string, body: Uint8Array): Promise<Uint8Array> {
    const isForClient = FOR_CLIENTS.has(method);
    if (this.#isStopped || (this.#isDraining && isForClient)) {
      return Promise.reject(new NodeError("not_leader", "The node is stopping; nothing was logged"));
    }
    const { handlers, requestBudget: budget } = this.#deps;
    if (!isForClient) return servePeerCall(handlers, from, method, body);
    const bytes = body.length;
    // As on a client connection, a small request is always accepted. A commit or rollback is therefore never rejected.
    if (
      budget !== undefined && bytes > LIMITS.connectionBufferBytes && budget.bytes + bytes > budget.bytesMax
    ) {
      return Promise.reject(requestRejection(budget, bytes));
    }
    if (budget !== undefined) budget.bytes += bytes;
    this.#servedCount += 1;
    return servePeerCall(handlers, from, method, body).finally(() => {
      if (budget !== undefined) budget.bytes -= bytes;
      this.#servedCount -= 1;
    });
  }

  /** Rejects further client requests from other nodes, and waits for those in progress. */
  drain(deadlineMs: Milliseconds): Promise<void> {
    this.#isDraining = true;
    return sleepUntil(this.#deps.clock, () => this.#servedCount === 0, deadlineMs);
  }

  /** Fails all calls that are waiting for a leader. */
  stop(): void {
    this.#isStopped = true;
    for (const cancel of this.#timers) cancel();
    this.#wake();
  }

  /**
   * Wakes the calls that are waiting for a leader, and asks the transport to check the connection to the
   * previous leader. Without this check, calls to a crashed machine would hang, because such a machine does
   * not close its connections.
   */
  onLeader(leader: NodeId): void {
    const before = this.#leader;
    this.#leader = leader;
    if (before !== 0 && before !== leader) {
      if (!this.#isTransferring) this.#deps.transport.doubt(before);
      this.#abandon(before);
    }
    this.#isTransferring = false;
    this.#wake();
  }

  /** Skips the connection check of the next leader change. The leader is alive, but may be too busy to pass it. */
  onTransfer(): void {
    this.#isTransferring = true;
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

/** The methods that carry a client's request. Other calls, such as those for snapshots, never use the request budget. */
const FOR_CLIENTS: ReadonlySet<string> = new Set<PeerMethod>([
  "write",
  "write_queued",
  "query",
  "transaction",
  "pass_on",
  "mount_commit",
]);

/** These calls cannot be resent, and may carry a long read that a former leader can still finish. */
const OUTLAST_LEADERSHIP: ReadonlySet<PeerMethod> = new Set(["transaction", "pass_on"]);

const READS: ReadonlySet<PeerMethod> = new Set([
  "query",
  "list_databases",
  "describe_database",
  "members",
  "rollback_check",
  "queued_write",
  "fleet_view",
  "fleet_locate",
  "fleet_moved",
  "fleet_describe_moved",
  "mount_renew",
  "mount_record",
  "mount_access",
  "mount_fence",
  "mount_read",
  "mount_list",
]);

/** Whether the call is safe to retry even if the first attempt took effect. */
function isRetryable<M extends PeerMethod>(method: M, request: PeerMethods[M]["request"]): boolean {
  return READS.has(method) || (request as Partial<WriteRequest>).idempotencyKey !== undefined;
}
