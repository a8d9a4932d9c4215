/** Typed calls in both directions between two processes of one node. Both run the same program, so the messages need no version. */
import { Abort } from "../base/async/abort.ts";
import { type ErrorRecord, fromErrorRecord, NodeError, toErrorRecord } from "../base/errors.ts";
import type { CancelSignal, EndOfTurn, MessagePipe } from "../base/ports.ts";

/** The methods that one end offers. Each takes one serializable argument. */
type Methods<M> = { readonly [name in keyof M]: (given: never, signal: CancelSignal) => unknown };

type Given<F> = F extends (given: infer G, signal: CancelSignal) => unknown ? G : never;
type Result<F> = F extends (...given: never) => infer R ? Awaited<R> : never;

/** A call with the id 0 gets no response. */
type Message =
  | readonly [kind: "call", id: number, name: string, given: unknown]
  | readonly [kind: "result", id: number, result?: unknown]
  | readonly [kind: "error", id: number, error: ErrorRecord]
  | readonly [kind: "abort", id: number];

interface ChannelOptions<Ours> {
  readonly pipe: MessagePipe;
  readonly endOfTurn: EndOfTurn;
  readonly methods: Ours;
  /** Called for anything that a method throws other than a NodeError. The caller gets `internal`. */
  readonly onFailure: (error: unknown) => void;
  /** Called once, when the other process has exited. */
  readonly onClosed: () => void;
}

/**
 * One end of the channel. The messages of one event loop turn travel as one bundle, which costs one system call,
 * but each call is run and answered separately. Methods start in the order of their calls.
 *
 * The channel has no limits of its own, because a client connection has at most one request in progress.
 */
export class Channel<Ours extends Methods<Ours>, Theirs extends Methods<Theirs>> {
  readonly #options: ChannelOptions<Ours>;
  readonly #waiting = new Map<number, Omit<PromiseWithResolvers<never>, "promise">>();
  readonly #running = new Map<number, Abort>();
  #bundle: Message[] = [];
  #lastId = 0;
  #isClosed = false;

  constructor(options: ChannelOptions<Ours>) {
    this.#options = options;
    options.pipe.listen((bundle) => {
      for (const message of bundle as Message[]) this.#onMessage(message);
    }, () => this.#close());
  }

  /**
   * Typed arrays in `given` must stay unchanged until the call ends.
   * @throws NodeError `cancelled` if the other process exits. The call may have taken effect.
   */
  call<Name extends keyof Theirs & string>(
    name: Name,
    given: Given<Theirs[Name]>,
    signal?: CancelSignal,
  ): Promise<Result<Theirs[Name]>> {
    if (this.#isClosed) return Promise.reject(exited());
    const id = ++this.#lastId;
    const result = new Promise<never>((resolve, reject) => this.#waiting.set(id, { resolve, reject }));
    this.#send(["call", id, name, given]);
    if (signal === undefined) return result;
    const abort = (): void => this.#send(["abort", id]);
    if (signal.aborted) abort();
    signal.addEventListener("abort", abort);
    return result.finally(() => signal.removeEventListener("abort", abort));
  }

  /** Calls a method that returns nothing. */
  notify<Name extends keyof Theirs & string>(name: Name, given: Given<Theirs[Name]>): void {
    this.#send(["call", 0, name, given]);
  }

  #send(message: Message): void {
    if (this.#isClosed || this.#bundle.push(message) > 1) return;
    this.#options.endOfTurn(() => {
      const bundle = this.#bundle;
      this.#bundle = [];
      if (!this.#isClosed) this.#options.pipe.send(bundle);
    });
  }

  #onMessage(message: Message): void {
    const [kind, id] = message;
    if (kind === "call") return void this.#run(id, message[2], message[3]);
    if (kind === "abort") return this.#running.get(id)?.abort();
    const waiting = this.#waiting.get(id);
    this.#waiting.delete(id);
    if (kind === "result") waiting?.resolve(message[2] as never);
    else waiting?.reject(fromErrorRecord(message[2]));
  }

  async #run(id: number, name: string, given: unknown): Promise<void> {
    const signal = new Abort();
    if (id !== 0) this.#running.set(id, signal);
    let response: Message;
    try {
      const result = await this.#options.methods[name as keyof Ours](given as never, signal);
      // In an array, undefined would be serialized as null.
      response = result === undefined ? ["result", id] : ["result", id, result];
    } catch (error) {
      if (!(error instanceof NodeError)) this.#options.onFailure(error);
      response = ["error", id, toErrorRecord(error instanceof NodeError ? error : hidden())];
    }
    if (this.#running.delete(id)) this.#send(response);
  }

  #close(): void {
    this.#isClosed = true;
    for (const { reject } of this.#waiting.values()) reject(exited());
    this.#waiting.clear();
    for (const signal of this.#running.values()) signal.abort();
    this.#options.onClosed();
  }
}

function exited(): NodeError {
  return new NodeError(
    "cancelled",
    "Cannot serve the request: the process that held its connection has exited",
  );
}

function hidden(): NodeError {
  return new NodeError("internal", "Cannot serve the request: internal error; see the server log");
}
