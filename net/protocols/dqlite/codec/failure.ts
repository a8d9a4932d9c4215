/** The body of a Failure, dqlite's error response. */
export interface Failure {
  /** An SQLite extended result code or a dqlite-specific code. */
  readonly code: number;
  readonly message: string;
}

/** Thrown to respond to a request with a Failure. The connection stays open. */
export class FailureError extends Error {
  override name = "FailureError";

  constructor(readonly failure: Failure) {
    super(`${failure.message} (${failure.code})`);
  }
}
