import type { Milliseconds } from "../../core/base/ids.ts";
import type { Clock, Disk, DiskFile } from "../../core/base/ports.ts";
import { sleep } from "../../core/base/async/sleep.ts";
import { SimCrash } from "../support/sim_disk.ts";

/**
 * The lifetime of one process on a machine. After the process ends, its code may keep running in the
 * simulator but has no effect.
 */
export interface Life {
  readonly isOver: boolean;
  /** Whether the process is suspended. It still handles requests, but its timers are delayed. */
  readonly isPaused: boolean;
}

/** The maximum delay between the end of a pause and the firing of overdue timers. */
const PAUSE_STEP_MS = 10;

/** A clock whose timers do not fire while the process is paused or after it has ended. */
export class LifeClock implements Clock {
  readonly #clock: Clock;
  readonly #life: Life;
  readonly #wallSkewMs: () => Milliseconds;
  readonly #rate: number;

  /** @param rate the speed of the monotonic clock, where 1 is accurate */
  constructor(clock: Clock, life: Life, wallSkewMs: () => Milliseconds, rate: number) {
    this.#clock = clock;
    this.#life = life;
    this.#wallSkewMs = wallSkewMs;
    this.#rate = rate;
  }

  nowMs(): Milliseconds {
    return this.#clock.nowMs() * this.#rate;
  }

  wallMs(): Milliseconds {
    return this.#clock.wallMs() + this.#wallSkewMs();
  }

  after(delayMs: Milliseconds, callback: () => void): () => void {
    let cancel = (): void => {};
    const fire = (): void => {
      if (this.#life.isPaused) cancel = this.#clock.after(PAUSE_STEP_MS, fire);
      else if (!this.#life.isOver) untilCrash(callback);
    };
    cancel = this.#clock.after(delayMs / this.#rate, fire);
    return () => cancel();
  }
}

/** Runs the callback. If a simulated power failure interrupts the callback, the error is ignored. */
function untilCrash(callback: () => void): void {
  try {
    callback();
  } catch (error) {
    if (!(error instanceof SimCrash)) throw error;
  }
}

/**
 * A disk wrapper that rejects every call once the process has ended. Files that are already open need no
 * wrapper, because the underlying disk invalidates them.
 */
export class LifeDisk implements Disk {
  readonly #clock: Clock;
  readonly #disk: Disk;
  readonly #life: Life;

  constructor(disk: Disk, life: Life, clock: Clock) {
    this.#clock = clock;
    this.#disk = disk;
    this.#life = life;
  }

  openFile(path: string, mode: "read" | "write"): DiskFile {
    return this.#alive().openFile(path, mode);
  }

  /** Takes time, so that other events can come between a prefetch and its read. */
  prefetch(): Promise<void> {
    return sleep(this.#clock, 1);
  }

  exists(path: string): boolean {
    return this.#alive().exists(path);
  }

  list(path: string): string[] {
    return this.#alive().list(path);
  }

  makeDirectory(path: string): void {
    this.#alive().makeDirectory(path);
  }

  remove(path: string): void {
    this.#alive().remove(path);
  }

  async removeLarge(path: string): Promise<void> {
    await this.#alive().removeLarge(path);
  }

  rename(from: string, to: string): void {
    this.#alive().rename(from, to);
  }

  copyFile(from: string, to: string): void {
    this.#alive().copyFile(from, to);
  }

  async syncDirectory(path: string): Promise<void> {
    await this.#alive().syncDirectory(path);
  }

  freeBytes(): number {
    return this.#alive().freeBytes();
  }

  #alive(): Disk {
    if (this.#life.isOver) throw new SimCrash("This process has ended");
    return this.#disk;
  }
}
