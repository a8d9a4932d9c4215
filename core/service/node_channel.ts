/**
 * Lets another process use a node. Each call, response and cancellation is a message. An object that cannot
 * be serialized, such as a transaction or an upload, stays in its own process and is called by id. Calls go
 * in both directions.
 */
import { type ErrorRecord, fromErrorRecord, NodeError, toErrorRecord } from "../base/errors.ts";
import { LIMITS } from "../base/limits.ts";
import type { CancelSignal, Clock, MessagePipe } from "../base/ports.ts";
import { type Call, NODE_KIND, type ObjectKind, type Place } from "./calls.ts";
import type { NodeService } from "./node_service.ts";

type Message =
  /** Sent first, and again whenever the node's state changes. */
  | { readonly kind: "node"; readonly node: Reference }
  | CallMessage
  | { readonly kind: "stop"; readonly id: number }
  | ResponseMessage;

interface CallMessage {
  readonly kind: "call";
  readonly id: number;
  readonly object: number;
  readonly name: string;
  readonly given: unknown;
  /** The position of the argument whose `signal` cancels the call, or -1 for none. */
  readonly stoppedBy: number;
}

interface ResponseMessage {
  readonly kind: "answer";
  readonly id: number;
  readonly answer?: unknown;
  readonly error?: ErrorRecord;
  readonly state?: State | undefined;
}

/** The current values of an object's properties and facts. */
type State = Readonly<Record<string, unknown>>;

/** A reference to an object in the other process. */
interface Reference {
  readonly id: number;
  readonly state: State;
}

type Method = (...given: readonly unknown[]) => unknown;

interface Held {
  readonly object: Readonly<Record<string, unknown>>;
  readonly kind: ObjectKind;
}

interface Remote {
  readonly id: number;
  readonly kind: ObjectKind;
  state: State;
  /**
   * The error that closed the remote object, such as a transaction. Later calls fail locally with the same
   * error, because the object no longer exists.
   */
  end?: NodeError;
}

interface Waiting {
  readonly remote: Remote;
  readonly name: string;
  readonly call: Call;
  readonly resolve: (answer: unknown) => void;
  readonly reject: (error: NodeError) => void;
  /** Releases the resources that the call held while it waited for its response. */
  readonly release: () => void;
}

/** Maximum age of the other process's copy of the node's state. */
const STATE_MS = 100;

/** Serves a node to the process at the other end of the pipe, until that process exits. */
export function serveNode(node: NodeService, pipe: MessagePipe, clock: Pick<Clock, "after">): void {
  const channel = new ObjectChannel(pipe, () => {});
  const held = { object: node as unknown as Held["object"], kind: NODE_KIND };
  const reference = channel.hold(held);
  let known = "";
  const report = (): void => {
    if (channel.isClosed) return;
    const state = stateOf(held);
    const text = JSON.stringify(state, (_, value) => typeof value === "bigint" ? String(value) : value);
    if (text !== known) pipe.send({ kind: "node", node: { ...reference, state } });
    known = text;
    clock.after(STATE_MS, report);
  };
  report();
}

/** Returns a proxy for the node at the other end of the pipe. */
export function nodeOver(pipe: MessagePipe): Promise<NodeService> {
  return new Promise((resolve, reject) => {
    new ObjectChannel(pipe, (node) => {
      if (node === undefined) {
        reject(new NodeError("stopping", "Cannot use the node: its process has exited"));
      } else resolve(node);
    });
  });
}

/** One end of the channel. It serves local objects and makes calls to remote ones. */
class ObjectChannel {
  readonly #pipe: MessagePipe;
  /** Called when the other end announces its node or exits. Only the first call matters. */
  readonly #onNode: (node: NodeService | undefined) => void;
  #node: Remote | undefined;
  /** The local objects that the other process uses, by id. */
  readonly #held = new Map<number, Held>();
  #lastObject = 0;
  /** The outgoing calls that are waiting for a response. */
  readonly #waiting = new Map<number, Waiting>();
  #lastCall = 0;
  /** The incoming calls that are running, with their abort controllers. */
  readonly #running = new Map<number, AbortController | undefined>();
  #isClosed = false;

  constructor(pipe: MessagePipe, onNode: (node: NodeService | undefined) => void) {
    this.#pipe = pipe;
    this.#onNode = onNode;
    pipe.listen((message) => this.#onMessage(message as Message), () => this.#close());
  }

  get isClosed(): boolean {
    return this.#isClosed;
  }

  hold(held: Held): Reference {
    const id = ++this.#lastObject;
    this.#held.set(id, held);
    // The other process may have died while the object was being created.
    if (this.#isClosed) this.#giveUp(id);
    return { id, state: stateOf(held) };
  }

  #onMessage(message: Message): void {
    switch (message.kind) {
      case "node":
        if (this.#node === undefined) this.#onNode(this.#objectOf(message.node, NODE_KIND) as NodeService);
        else this.#node.state = message.node.state;
        return;
      case "call":
        void this.#run(message);
        return;
      case "stop":
        this.#running.get(message.id)?.abort();
        return;
      case "answer":
        this.#onResponse(message);
    }
  }

  /** Creates a proxy for an object in the other process. */
  #objectOf({ id, state }: Reference, kind: ObjectKind): unknown {
    const remote: Remote = { id, kind, state };
    if (kind === NODE_KIND) this.#node = remote;
    const object = {};
    for (const [name, member] of Object.entries(kind.members)) {
      if (member === "local") {
        Object.defineProperty(object, name, { value: () => rejectLocal(name) });
        continue;
      }
      const say = (): unknown => remote.state[name];
      const sayOf = (subject: string): unknown => (say() as State)[subject];
      Object.defineProperty(
        object,
        name,
        member === "property" ? { get: say } : {
          value: member === "fact" ? say : "of" in member ? sayOf : this.#methodOf(remote, name, member),
        },
      );
    }
    return kind.fromObject === undefined ? object : kind.fromObject(object as never);
  }

  #methodOf(remote: Remote, name: string, call: Call): Method {
    if (name !== remote.kind.end) return (...given) => this.#ask(remote, name, call, given);
    return (...given) => {
      const mayFail = remote.end === undefined && remote.kind.mayEndFail?.(remote.state, given) === true;
      const response = this.#ask(remote, name, call, given);
      return mayFail ? response : response.catch(() => undefined);
    };
  }

  async #ask(remote: Remote, name: string, call: Call, given: readonly unknown[]): Promise<unknown> {
    if (remote.end !== undefined) throw remote.end;
    if (this.#isClosed) throw new NodeError("stopping", `Cannot call ${name}: the other process has exited`);
    if (name !== remote.kind.end) this.#requireFreeSpace(name, this.#waiting.size, call.takes);
    const id = ++this.#lastCall;
    const stoppedBy = given.findIndex((one) => signalOf(one) !== undefined);
    const signal = signalOf(given[stoppedBy]);
    const sent = given.map((one, at) => at === stoppedBy ? { ...one as object, signal: undefined } : one);
    const packed = this.#pack(sent, call.takes);
    // Release the upload when the response arrives. The other process may reject the call without reading the
    // upload, and would then never release it.
    const upload = call.takes?.kind.end === undefined ? undefined : this.#lastObject;
    const stop = (): void => this.#send({ kind: "stop", id });
    const answer = new Promise((resolve, reject) => {
      const release = (): void => {
        signal?.removeEventListener("abort", stop);
        if (upload !== undefined) this.#giveUp(upload);
      };
      this.#waiting.set(id, { remote, name, call, resolve, reject, release });
    });
    this.#send({ kind: "call", id, object: remote.id, name, given: packed, stoppedBy });
    signal?.addEventListener("abort", stop);
    if (signal?.aborted) stop();
    return await answer;
  }

  #onResponse({ id, answer, error, state }: ResponseMessage): void {
    const waiting = this.#waiting.get(id);
    if (waiting === undefined) return;
    this.#waiting.delete(id);
    const { remote, call, resolve, reject, release } = waiting;
    release();
    if (state !== undefined) remote.state = state;
    if (error === undefined) return resolve(this.#unpack(answer, call.gives));
    const reason = fromErrorRecord(error);
    if (state?.isOpen === false) remote.end = reason;
    reject(reason);
  }

  /** Runs a call from the other process. */
  async #run({ id, object: objectId, name, given, stoppedBy }: CallMessage): Promise<void> {
    const held = this.#held.get(objectId);
    const stop = stoppedBy < 0 ? undefined : new AbortController();
    let result: Pick<ResponseMessage, "answer" | "error">;
    try {
      const { object, kind, call } = callOf(held, name);
      if (name !== kind.end) this.#requireFreeSpace(name, this.#running.size, call.gives);
      this.#running.set(id, stop);
      const taken = (this.#unpack(given, call.takes) as unknown[]).map((one, at) =>
        // Serialization turns undefined array elements into null. Converting them back is safe, because
        // callers never pass null.
        stop !== undefined && at === stoppedBy ? { ...one as object, signal: stop.signal } : one ?? undefined
      );
      const answer = await (object[name] as Method)(...taken);
      if (name === kind.end || kind.isOver?.(object as never, answer as never)) this.#held.delete(objectId);
      result = { answer: this.#pack(answer, call.gives) };
    } catch (error) {
      if (held?.kind.isOver?.(held.object as never, undefined as never)) this.#held.delete(objectId);
      result = { error: toErrorRecord(error) };
    }
    this.#running.delete(id);
    const state = held === undefined || held.kind === NODE_KIND ? undefined : stateOf(held);
    if (!this.#isClosed) this.#send({ kind: "answer", id, ...result, state });
  }

  #send(message: Message): void {
    this.#pipe.send(message);
  }

  /** @throws NodeError queue_full */
  #requireFreeSpace(name: string, callCount: number, place: Place | undefined): void {
    const fail = (what: string): never => {
      throw new NodeError("queue_full", `Cannot call ${name}: ${what}; try again later`);
    };
    if (callCount >= LIMITS.channelCallsMax) fail(`${callCount} calls are in progress`);
    if (this.#pipe.waitingBytes > LIMITS.channelBytesMax) {
      fail(`${this.#pipe.waitingBytes} bytes are waiting for the other process to read them`);
    }
    if (place !== undefined && this.#held.size >= LIMITS.channelObjectsMax) {
      fail(`the other process has ${this.#held.size} open transactions, views and streams`);
    }
  }

  #pack(value: unknown, place: Place | undefined): unknown {
    return place === undefined ? value : replaced(value, place.at, (one) => {
      const { kind } = place;
      const object = kind.toObject === undefined ? one : kind.toObject(one as never);
      return this.hold({ object: object as Held["object"], kind });
    });
  }

  #unpack(value: unknown, place: Place | undefined): unknown {
    return place === undefined
      ? value
      : replaced(value, place.at, (one) => this.#objectOf(one as Reference, place.kind));
  }

  /** Handles the other process's exit by failing pending calls and releasing the objects that it used. */
  #close(): void {
    this.#isClosed = true;
    for (const { name, call, reject, release } of this.#waiting.values()) {
      release();
      reject(lost(name, call));
    }
    this.#waiting.clear();
    for (const stop of this.#running.values()) stop?.abort();
    for (const id of [...this.#held.keys()]) this.#giveUp(id);
    this.#onNode(undefined);
  }

  #giveUp(id: number): void {
    const held = this.#held.get(id);
    this.#held.delete(id);
    if (held?.kind.end === undefined) return;
    const end = held.object[held.kind.end] as (() => unknown) | undefined;
    // Ignore errors, because the calling process has exited.
    void (async () => await end?.call(held.object))().catch(() => {});
  }
}

/** @throws NodeError not_found */
function callOf(held: Held | undefined, name: string): Held & { readonly call: Call } {
  const call = held !== undefined && Object.hasOwn(held.kind.members, name) && held.kind.members[name];
  if (held !== undefined && typeof call === "object" && !("of" in call)) return { ...held, call };
  throw new NodeError("not_found", `Cannot call ${name}: the object is closed or has no such method`);
}

function rejectLocal(name: string): never {
  throw new NodeError("not_found", `Cannot call ${name}: it is available only in the node's own process`);
}

function stateOf({ object, kind }: Held): State {
  const state: Record<string, unknown> = {};
  for (const [name, member] of Object.entries(kind.members)) {
    if (member === "property") state[name] = object[name];
    else if (member === "fact") state[name] = (object[name] as Method)();
    else if (member !== "local" && "of" in member) {
      state[name] = Object.fromEntries(
        member.of.map((subject) => [subject, (object[name] as Method)(subject)]),
      );
    }
  }
  return state;
}

function signalOf(given: unknown): CancelSignal | undefined {
  return typeof given === "object" && given !== null && "signal" in given
    ? given.signal as CancelSignal | undefined
    : undefined;
}

/** Returns a copy of the value with one part replaced. If `at` is undefined, the whole value is replaced. */
function replaced(value: unknown, at: Place["at"], change: (part: unknown) => unknown): unknown {
  if (at === undefined) return change(value);
  const copy = (Array.isArray(value) ? [...value] : { ...value as object }) as Record<
    string | number,
    unknown
  >;
  copy[at] = change(copy[at]);
  return copy;
}

function lost(name: string, { changes }: Call): NodeError {
  return changes === true
    ? new NodeError("commit_unknown", `The response to ${name} was lost: the other process has exited`)
    : new NodeError("stopping", `Cannot complete ${name}: the other process has exited`);
}
