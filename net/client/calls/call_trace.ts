import { isWalraftError } from "../walraft_error.ts";

/** Enough to reach the application through an ORM. Each frame costs time on every call. */
const FRAMES_MAX = 24;

/** An error that several calls share keeps the stack of the first one. */
const placed = new WeakSet<object>();

/** Records where the application made a call, and what the call's requests took. */
export class CallTrace {
  attempts = 0;
  /** The URL of the last attempt. */
  node: string | undefined;
  /** An error's own stack lacks any caller that did not `await` the call. */
  readonly #site: Error = errorWithFrames(FRAMES_MAX);

  /** Gives a WalraftError the stack of the call, and returns it. */
  place<Thrown>(error: Thrown): Thrown {
    if (!isWalraftError(error) || placed.has(error)) return error;
    placed.add(error);
    const stack = String(this.#site.stack).replace(
      /^.*(?:errorWithFrames|CallTrace|ReportedCall|members_initializer).*\n/gm,
      "",
    );
    // Only V8 starts a stack with the message.
    error.stack = stack.replace(/^Error:? ?$/m, () => String(error));
    return error;
  }
}

export function errorWithFrames(count: number): Error {
  const limit: unknown = Reflect.get(Error, "stackTraceLimit");
  // Unlike an assignment, this does not throw if the application froze the built-in objects.
  Reflect.set(Error, "stackTraceLimit", Math.max(count, Number(limit) || 0));
  const error = new Error();
  Reflect.set(Error, "stackTraceLimit", limit);
  return error;
}
