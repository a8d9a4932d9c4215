import type { NodeError } from "../../../base/errors.ts";

/**
 * Prevents a worker that no longer holds its job from committing the job's work. Ending such a job is
 * harmless on its own, because the call may be a retry. It is an error if the same transaction makes any
 * other write, before or after. Each instance covers one transaction.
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
