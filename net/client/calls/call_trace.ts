import { isWalraftError } from "../walraft_error.ts";

/** Enough to reach the application through an ORM. Each frame costs time on every call. */
const FRAMES_MAX = 24;

/** An error that several calls share keeps the stack of the first one. */
const placed = new WeakMap<object, CallTrace>();

/** Recording a stack costs more than the rest of a short call, so a process records only this many per period. */
const STACK_BUDGET = { count: 1_000, periodMs: 10_000 } as const;
let stacksLeft = 0;
let renewedMs = -Infinity;

/**
 * Why a request used HTTP instead of the call socket. The client option `socket: true` overrides `tracing`, `pool` and
 * `proxy`, and `fetch` if only the global function was replaced.
 *
 * - `disabled`: the client has the option `socket: false`.
 * - `runtime`: the runtime is not Node.js, or the client has the option `fetch`.
 * - `fetch`: a mock or a framework such as Next.js replaced the global `fetch` or its dispatcher.
 * - `tracing`: a library subscribes to undici's requests.
 * - `timers`: `setTimeout` was replaced, as by fake timers.
 * - `pool`: the dispatcher has a `factory`, or restricts connections, response times or response sizes.
 * - `proxy`: the client has `discover: false`, an end user's token or a URL with a path, or a proxy handled the handshake.
 * - `connecting`: the socket is not open yet.
 * - `rejected`: the handshake failed, as it usually does over HTTP/2. The client tries again within a minute.
 * - `call`: the call is a stream, or a write without an idempotency key whose timeout exceeds a minute.
 * - `size`: the request exceeds 16,384 characters, or the result exceeded a size limit in the socket's encoding.
 * - `busy`: the socket is full, or the node is short of memory or is closing the socket.
 */
export type HttpReason =
  | "disabled"
  | "runtime"
  | "fetch"
  | "tracing"
  | "timers"
  | "pool"
  | "proxy"
  | "connecting"
  | "rejected"
  | "call"
  | "size"
  | "busy";

/** Records where the application made a call, and what the call's requests took. */
export class CallTrace {
  attempts = 0;
  /** The URL of the last attempt. */
  node: string | undefined;
  /** Undefined if the last attempt used the call socket. */
  httpReason: HttpReason | undefined;
  /** An error's own stack lacks any caller that did not `await` the call. */
  readonly #site: Error | undefined;

  /** @param isAwaited whether an unbroken chain of `await` leads from the last use of `place` to the application */
  constructor(isAwaited = false) {
    this.#site = isAwaited && !takeStackBudget() ? undefined : errorWithFrames(FRAMES_MAX);
  }

  /** Gives a WalraftError the stack of the call, and returns it. */
  place<Thrown>(error: Thrown): Thrown {
    if (!isWalraftError(error)) return error;
    // An async stack trace ends at a transaction's queue, so the call places its error again outside of that.
    if (placed.has(error) && (placed.get(error) !== this || this.#site !== undefined)) return error;
    placed.set(error, this);
    // V8 cannot follow `Promise.race` or a promise that is awaited later, so a recurring error must get a recorded stack.
    if (this.#site === undefined) stacksLeft = STACK_BUDGET.count;
    const stack = String((this.#site ?? errorWithFrames(FRAMES_MAX)).stack).replace(
      /^.*(?:errorWithFrames|CallTrace|ReportedCall|members_initializer).*\n/gm,
      "",
    );
    // Only V8 starts a stack with the message.
    error.stack = stack.replace(/^Error:? ?$/m, () => String(error));
    return error;
  }
}

function takeStackBudget(): boolean {
  if (stacksLeft === 0) {
    const nowMs = performance.now();
    // A fake clock can stand still or go back.
    if (nowMs > renewedMs && nowMs < renewedMs + STACK_BUDGET.periodMs) return false;
    [stacksLeft, renewedMs] = [STACK_BUDGET.count, nowMs];
  }
  stacksLeft--;
  return true;
}

export function errorWithFrames(count: number): Error {
  const limit: unknown = Reflect.get(Error, "stackTraceLimit");
  // Unlike an assignment, this does not throw if the application froze the built-in objects.
  Reflect.set(Error, "stackTraceLimit", Math.max(count, Number(limit) || 0));
  const error = new Error();
  Reflect.set(Error, "stackTraceLimit", limit);
  return error;
}
