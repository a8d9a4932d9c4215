import { NodeError } from "../../base/errors.ts";
import type { ExecutorSlots } from "./slots.ts";

/**
 * Looks up compressed module code that databases share. Returns undefined if the cluster
 * does not have the code.
 */
export type FindCode = (hash: string) => Promise<Uint8Array | undefined>;

/**
 * Sends module code to executors on demand. An executor that lacks the code fails the call without side
 * effects, and the call is retried.
 */
export class CodeDelivery {
  readonly #slots: ExecutorSlots;
  readonly #find: FindCode;

  constructor(slots: ExecutorSlots, find: FindCode = () => Promise.resolve(undefined)) {
    this.#slots = slots;
    this.#find = find;
  }

  /**
   * Sends the module code that a failed call needed to every running executor.
   * @returns whether a retry may succeed
   * @throws NodeError if the code cannot be read
   */
  async bring({ details }: Pick<NodeError, "details">): Promise<boolean> {
    const hash = details.module_code;
    const packed = hash === undefined ? undefined : await this.#find(hash);
    if (hash === undefined || packed === undefined) return false;
    for (const slot of this.#slots.all) {
      // An executor that starts later requests the code when it needs it.
      if (slot.isReady) slot.post({ kind: "module_code", code: { hash, packed } });
    }
    return true;
  }

  /** Runs a query, and retries it after delivering any missing code. */
  async with<T>(run: () => Promise<T>): Promise<T> {
    for (;;) {
      try {
        return await run();
      } catch (error) {
        if (!(error instanceof NodeError) || !await this.bring(error)) throw error;
      }
    }
  }
}
