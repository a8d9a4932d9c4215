/** Holds file descriptors that it can close at any time and reopen on its next read. */
export interface FileHolder {
  closeFiles(): void;
}

/** Limits how many databases have open files on one thread. Each has at most two: `.db` and `.sum`. */
export class OpenFiles {
  readonly #countMax: number;
  /** Least recently used first. */
  readonly #holders = new Set<FileHolder>();
  #last: FileHolder | undefined;

  constructor(countMax: number) {
    this.#countMax = countMax;
  }

  /** Must be called before the holder opens or reads a file. */
  use(holder: FileHolder): void {
    if (holder === this.#last) return;
    this.#last = holder;
    this.#holders.delete(holder);
    this.#holders.add(holder);
    for (const oldest of this.#holders) {
      if (this.#holders.size <= this.#countMax) return;
      this.close(oldest);
    }
  }

  close(holder: FileHolder): void {
    if (holder === this.#last) this.#last = undefined;
    this.#holders.delete(holder);
    holder.closeFiles();
  }
}
