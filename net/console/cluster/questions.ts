/** A question that is under way, or was answered. */
export interface Question<T> {
  /** Undefined as long as there is none. */
  answer: T | undefined;
  /** Nobody waits for it any more. */
  isLate: boolean;
  readonly settled: Promise<void>;
}

/** Asks many addresses the same, none of them again while it has not answered. */
export class Questions<T> {
  readonly #ask: (url: string) => Promise<T>;
  /** The last one to each address. */
  readonly #last = new Map<string, Question<T>>();

  /** @param ask never rejects */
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

/** Waits until all are answered, but not longer than this, and never again for those that are late. */
export async function respondsWithin(questions: readonly Question<unknown>[], ms: number): Promise<void> {
  const { promise, resolve } = Promise.withResolvers<void>();
  const timer = setTimeout(resolve, ms);
  const awaited = questions.filter(({ isLate }) => !isLate).map(({ settled }) => settled);
  await Promise.race([promise, Promise.all(awaited)]);
  clearTimeout(timer);
  for (const question of questions) question.isLate = question.answer === undefined;
}
