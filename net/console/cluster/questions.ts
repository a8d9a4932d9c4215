/** A pending or completed request. */
export interface Question<T> {
  /** The response, or undefined while the request is pending. */
  answer: T | undefined;
  /** Whether the caller has stopped waiting for the response. */
  isLate: boolean;
  readonly settled: Promise<void>;
}

/** Sends the same request to many URLs, with at most one request in flight per URL. */
export class Questions<T> {
  readonly #ask: (url: string) => Promise<T>;
  /** The latest request to each URL. */
  readonly #last = new Map<string, Question<T>>();

  /** @param ask must never reject */
  constructor(ask: (url: string) => Promise<T>) {
    this.#ask = ask;
  }

  ask(url: string): Question<T> {
    const last = this.#last.get(url);
    if (last !== undefined && last.answer === undefined) return last;
    const settled = this.#ask(url).then((response) => void (question.answer = response));
    const question: Question<T> = { answer: undefined, isLate: false, settled };
    this.#last.set(url, question);
    return question;
  }
}

/**
 * Waits up to `ms` for all responses. It does not wait for requests that already missed the deadline of an
 * earlier call.
 */
export async function waitForResponses(questions: readonly Question<unknown>[], ms: number): Promise<void> {
  const { promise, resolve } = Promise.withResolvers<void>();
  const timer = setTimeout(resolve, ms);
  const awaited = questions.filter(({ isLate }) => !isLate).map(({ settled }) => settled);
  await Promise.race([promise, Promise.all(awaited)]);
  clearTimeout(timer);
  for (const question of questions) question.isLate = question.answer === undefined;
}
