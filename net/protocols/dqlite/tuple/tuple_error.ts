/**
 * `malformed` means that the bytes do not have the expected layout. `type` means that a value does not match
 * its type, or that the type is not allowed in that position.
 */
export type TupleErrorReason = "malformed" | "type";

/** Thrown when a tuple cannot be decoded or encoded. */
export class TupleError extends Error {
  override name = "TupleError";

  /** @param offset the position of the error, relative to the start of the reader or writer */
  constructor(
    message: string,
    readonly offset: number,
    readonly reason: TupleErrorReason = "malformed",
  ) {
    super(message);
  }
}
