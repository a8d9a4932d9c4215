/** Reports on concurrent work in the order in which it started, each as soon as all earlier ones are done. */
export class OrderedReports {
  readonly #waiting = new Map<string, (() => void) | undefined>();

  start(name: string): void {
    this.#waiting.set(name, undefined);
  }

  finish(name: string, report: () => void): void {
    this.#waiting.set(name, report);
    for (const [each, ready] of this.#waiting) {
      if (ready === undefined) return;
      this.#waiting.delete(each);
      ready();
    }
  }

  /** Reports the rest, and skips the work that never finished. */
  flush(): void {
    for (const report of this.#waiting.values()) report?.();
    this.#waiting.clear();
  }
}
