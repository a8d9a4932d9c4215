import type { NodeError } from "../../../base/errors.ts";

/**
 * Prevents a worker that no longer holds its job from committing the job's work. A call that ends such a job
 * is harmless on its own, because it may be a retry. The call becomes an error if the same transaction makes
 * any other write, before or after it. Each instance covers one transaction.
 */
export class WriteFence {
  #hasWritten = false;
  #error: NodeError | undefined;

  /** @throws the error given to `forbid` */
  beforeWrite(): void {
    if (this.#error !== undefined) throw this.#error;
    this.#hasWritten = true;
  }

  /** @throws `error` immediately if the transaction has already written */
  forbid(error: NodeError): void {
    if (this.#hasWritten) throw error;
    this.#error = error;
  }
}
