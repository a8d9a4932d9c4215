/** Reads server-sent events, as defined in section 9.2 of the HTML standard. */
import { toWalraftError, WalraftError } from "../walraft_error.ts";
import { onAbort } from "./signals.ts";

export interface ReceivedEvent {
  /** The event type, which defaults to `message`. */
  readonly type: string;
  /** The event's own `id` field, if it has one. */
  readonly id: string | undefined;
  readonly data: string;
}

export interface EventReaderOptions {
  readonly signal: AbortSignal | undefined;
  /** The maximum length of one event. */
  readonly lengthMax: number;
  readonly startTimer: (ms: number, callback: () => void) => () => void;
}

/** A node sends a comment after 3 seconds without events, so a longer pause means that it is unreachable. */
const QUIET_MS_MAX = 8_000;

/**
 * Yields the events of a response until the node ends it or the signal aborts. The response is canceled when
 * the loop ends.
 *
 * @throws WalraftError if the node sends an `error` event, stops sending or loses the connection
 */
export async function* readEvents(
  response: Response,
  { signal, lengthMax, startTimer }: EventReaderOptions,
): AsyncGenerator<ReceivedEvent, void, undefined> {
  const reader = response.body?.getReader();
  if (reader === undefined) return;
  // Canceling the reader ends a pending read.
  const cancel = (): void => void reader.cancel().catch(() => {});
  const [decoder, parser] = [new TextDecoder(), new EventParser(lengthMax)];
  const stopListening = onAbort(signal, cancel);
  try {
    while (!signal?.aborted) {
      let isQuiet = false;
      const stopTimer = startTimer(QUIET_MS_MAX, () => {
        isQuiet = true;
        cancel();
      });
      const { value } = await reader.read().catch((cause) => {
        throw streamLost("the connection was lost", cause);
      }).finally(stopTimer);
      if (isQuiet) throw streamLost(`no data arrived for ${QUIET_MS_MAX} ms`);
      if (value === undefined) return;
      for (const event of parser.parse(decoder.decode(value, { stream: true }))) {
        if (signal?.aborted) return;
        if (event.type === "error") throw toEventError(parseEventData(event.data));
        yield event;
      }
    }
  } finally {
    stopListening();
    cancel();
  }
}

/** @throws WalraftError invalid_answer */
export function parseEventData(data: string): { readonly [name: string]: unknown } {
  try {
    const value = JSON.parse(data);
    if (value !== null && typeof value === "object") return value;
  } catch {
    // Reported below.
  }
  throw invalidEvent("its data is not a JSON object");
}

/** Converts the data of an event that reports an error. */
export function toEventError(data: unknown): WalraftError {
  return toWalraftError(200, data) ?? invalidEvent("it is not a walraft error");
}

/** Creates the error for a stream that ended unexpectedly. */
export function streamLost(reason: string, cause?: unknown): WalraftError {
  const message = `Cannot continue the stream: ${reason}`;
  return new WalraftError({ code: "network_error", message, retry: "safe", mayHaveCommitted: false, cause });
}

function invalidEvent(reason: string): WalraftError {
  const message = `Cannot read an event: ${reason}`;
  return new WalraftError({ code: "invalid_answer", message, retry: "never", mayHaveCommitted: false });
}

/** Splits text into events. The client has no dependencies, so it cannot use a parser from npm. */
class EventParser {
  readonly #lengthMax: number;
  /** The incomplete last line. */
  #line = "";
  #endsWithCr = false;
  #type = "";
  #id: string | undefined;
  #data: string | undefined;

  constructor(lengthMax: number) {
    this.#lengthMax = lengthMax;
  }

  *parse(chunk: string): Generator<ReceivedEvent> {
    if (chunk === "") return;
    const text = this.#endsWithCr && chunk.startsWith("\n") ? chunk.slice(1) : chunk;
    this.#endsWithCr = chunk.endsWith("\r");
    for (const [at, part] of text.split(/\r\n|\r|\n/).entries()) {
      const event = at === 0 ? undefined : this.#endLine();
      if (event !== undefined) yield event;
      this.#line += part;
      if (this.#line.length + (this.#data?.length ?? 0) > this.#lengthMax) {
        throw invalidEvent(`it is larger than ${this.#lengthMax} bytes; request fewer rows`);
      }
    }
  }

  #endLine(): ReceivedEvent | undefined {
    const line = this.#line;
    this.#line = "";
    if (line === "") {
      const [type, id, data] = [this.#type || "message", this.#id, this.#data];
      [this.#type, this.#id, this.#data] = ["", undefined, undefined];
      return data === undefined ? undefined : { type, id, data };
    }
    const colon = line.indexOf(":");
    const field = colon < 0 ? line : line.slice(0, colon);
    const value = line.slice(field.length + (line[field.length + 1] === " " ? 2 : 1));
    if (field === "data") this.#data = this.#data === undefined ? value : `${this.#data}\n${value}`;
    else if (field === "event") this.#type = value;
    else if (field === "id") this.#id = value;
    return undefined;
  }
}
