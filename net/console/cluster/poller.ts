/** A pending or completed request. */
interface PollRequest<T> {
  /** The response, or undefined while the request is pending. */
  response: T | undefined;
  /** Whether the caller has stopped waiting for the response. */
  isLate: boolean;
  readonly settled: Promise<void>;
}

/** Sends the same request to many URLs, with at most one request in flight per URL. */
export class Poller<T> {
  readonly #ask: (url: string) => Promise<T>;
  /** The latest request to each URL. */
  readonly #last = new Map<string, PollRequest<T>>();

  /** @param ask must never reject */
  constructor(ask: (url: string) => Promise<T>) {
    this.#ask = ask;
  }

  ask(url: string): PollRequest<T> {
    const last = this.#last.get(url);
    if (last !== undefined && last.response === undefined) return last;
    const settled = this.#ask(url).then((response) => void (request.response = response));
    const request: PollRequest<T> = { response: undefined, isLate: false, settled };
    this.#last.set(url, request);
    return request;
  }
}

/**
 * Waits up to `ms` for all responses. It does not wait for requests that already missed the deadline of an
 * earlier call.
 */
export async function waitForResponses(requests: readonly PollRequest<unknown>[], ms: number): Promise<void> {
  const { promise, resolve } = Promise.withResolvers<void>();
  const timer = setTimeout(resolve, ms);
  const awaited = requests.filter(({ isLate }) => !isLate).map(({ settled }) => settled);
  await Promise.race([promise, Promise.all(awaited)]);
  clearTimeout(timer);
  for (const request of requests) request.isLate = request.response === undefined;
}
