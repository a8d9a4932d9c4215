import type { NodeError } from "../../../base/errors.ts";

/**
 * Keeps a worker that no longer holds its job from committing the job's work. Ending such a job is harmless alone, because it may be a
 * retry. Combined with another write in one transaction, in either order, it is an error. One instance covers one transaction.
 */
export class WriteFence {
  #hasWritten = false;
  #error: NodeError | undefined;

  /** @throws the error given to `forbid` */
  beforeWrite(): void {
    if (this.#error !== undefined) throw this.#error;
    this.#hasWritten = true;
  }

  /** @throws error if the transaction has already written */
  forbid(error: NodeError): void {
    if (this.#hasWritten) throw error;
    this.#error = error;
  }
}
