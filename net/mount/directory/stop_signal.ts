/** How long a stopping mount may still download, so that each database on its disk has one version. */
const STOP_GRACE_MS = 5_000;

/** Interrupts the work on the files when the mount stops, but gives a download some time. */
export class StopSignal implements Disposable {
  readonly #controller = new AbortController();
  readonly #source: AbortSignal;
  readonly #onAbort = (): void => this.isDownloading() ? this.beginStop() : this.#controller.abort();
  #timer: ReturnType<typeof setTimeout> | undefined;
  isDownloading = (): boolean => false;

  constructor(source: AbortSignal) {
    this.#source = source;
    if (source.aborted) this.#controller.abort();
    source.addEventListener("abort", this.#onAbort);
  }

  get signal(): AbortSignal {
    return this.#controller.signal;
  }

  beginStop(): void {
    this.#timer ??= setTimeout(() => this.#controller.abort(), STOP_GRACE_MS);
  }

  [Symbol.dispose](): void {
    clearTimeout(this.#timer);
    this.#source.removeEventListener("abort", this.#onAbort);
  }
}
