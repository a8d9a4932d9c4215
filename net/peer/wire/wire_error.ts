/** A protocol violation by a peer. The connection must be closed, because no later bytes can be trusted. */
export class WireError extends Error {
  override name = "WireError";
}
