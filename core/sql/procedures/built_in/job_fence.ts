import type { NodeError } from "../../../base/errors.ts";

/**
 * Prevents a worker from committing a job's writes after the worker has lost its lease. A transaction may
 * still mark the job as finished, because that call may be a harmless retry. However, the transaction fails
 * if it makes any other write, before or after that call. Each instance covers one transaction.
 */
export class JobFence {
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
