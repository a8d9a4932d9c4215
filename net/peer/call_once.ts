import { type ErrorCode, NodeError } from "../../core/base/errors.ts";
import type { Milliseconds } from "../../core/base/ids.ts";
import type { Clock } from "../../core/base/ports.ts";
import { messageOf } from "../../core/base/thrown.ts";
import { HandshakeRejected } from "./wire/handshake.ts";
import { PEER_BOUNDS } from "./bounds.ts";
import { CallClient } from "./call_client.ts";
import { type CloseReason, Connection } from "./connection.ts";
import { dialOpened, type Opened } from "./dial.ts";
import type { MemberTls } from "./member_tls.ts";
import { SendQueue } from "./send_queue.ts";
import { checkSecrets } from "./tcp_transport.ts";
import { PEER_TIMING } from "./timing.ts";
import { Traffic } from "./traffic.ts";

interface CallOnceOptions {
  /** `secrets` and `tls` have the same meaning as in `TcpTransportOptions`. */
  readonly secrets?: readonly string[];
  readonly tls?: MemberTls | undefined;
  /** The total time allowed for connecting, the handshake and the call. */
  readonly timeoutMs: Milliseconds;
  /** Defaults to the system clock. */
  readonly clock?: Clock;
}

/**
 * Makes a single call from a process that is not a cluster member, such as a joining node or an admin
 * command. The receiver sees the caller as node 0.
 *
 * Rejects with a NodeError: `bad_request` or `unauthorized` if the node rejected the connection, `no_leader`
 * if no connection could be made, `timeout` if the request could not be sent in time, `commit_unknown` if no
 * response arrived, or the code that the node returned.
 */
export async function callOnce(
  address: string,
  method: string,
  body: Uint8Array,
  options: CallOnceOptions,
): Promise<Uint8Array> {
  const { timeoutMs, clock = MACHINE_CLOCK } = options;
  checkSecrets(options.secrets);
  const deadlineMs = clock.nowMs() + timeoutMs;
  const { socket, opening: { keys } } = await open(address, options, clock);
  const queue = new SendQueue(PEER_BOUNDS.queueBytesMax, PEER_BOUNDS.queueReserveBytes);
  const onQueued = () => connection.flush();
  const calls = new CallClient({ peer: 0, queue, clock, callsMax: 1, onQueued });
  const onClosed = (reason: CloseReason) =>
    calls.failAll("no_leader", reason.kind === "closed" ? "the connection was closed" : reason.text);
  const connection = new Connection({
    socket,
    keys,
    isDialler: true,
    queue,
    clock,
    timing: PEER_TIMING,
    traffic: new Traffic(),
    onFrame: (frame) => calls.onFrame(frame),
    onClosed,
  });
  try {
    return await calls.call(method, body, Math.max(deadlineMs - clock.nowMs(), 0));
  } finally {
    connection.close();
  }
}

async function open(
  address: string,
  { secrets = [], tls, timeoutMs }: CallOnceOptions,
  clock: Clock,
): Promise<Opened> {
  const late = new AbortController();
  const cancel = clock.after(timeoutMs, () => late.abort());
  try {
    return await dialOpened({
      address,
      identity: { clusterId: "", nodeId: 0 },
      targetId: 0,
      channel: "join",
      secrets,
      tls,
      clock,
      timing: PEER_TIMING,
      signal: late.signal,
    });
  } catch (error) {
    if (error instanceof NodeError) throw error;
    const reason = messageOf(error);
    if (late.signal.aborted) {
      throw openError("timeout", address, `no connection within ${timeoutMs} ms`, error);
    }
    throw openError(codeOf(error), address, reason, error);
  } finally {
    cancel();
  }
}

function codeOf(error: unknown): ErrorCode {
  if (!(error instanceof HandshakeRejected)) return "no_leader";
  return error.code === "secret" ? "unauthorized" : "bad_request";
}

function openError(code: ErrorCode, address: string, reason: string, cause: unknown): NodeError {
  return new NodeError(code, `Cannot connect to the node at ${address}: ${reason}`, {}, { cause });
}

const MACHINE_CLOCK: Clock = {
  nowMs: () => performance.now(),
  wallMs: () => Date.now(),
  after(delayMs, callback) {
    const timer = setTimeout(callback, delayMs);
    return () => clearTimeout(timer);
  },
};
