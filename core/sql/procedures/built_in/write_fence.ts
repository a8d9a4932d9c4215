import type { NodeError } from "../../../base/errors.ts";

/**
 * Prevents a worker from committing a job's work after it has lost its lease on the job. A call that finishes
 * such a job is harmless on its own, because the call may be a retry. It becomes an error if the same
 * transaction makes any other write, whether before or after the call. Each instance covers one transaction.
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
