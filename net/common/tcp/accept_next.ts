/**
 * The errors with which `accept` reports the failure of one queued connection, usually a reset by a client that
 * timed out. Each removes that connection from the queue.
 */
const CONNECTION_ERRORS: ReadonlySet<unknown> = new Set([
  "ECONNABORTED",
  "ECONNRESET",
  "EHOSTDOWN",
  "EHOSTUNREACH",
  "ENETDOWN",
  "ENETUNREACH",
  "ENONET",
  "ENOPROTOOPT",
  "ENOTCONN",
  "EPROTO",
  "ETIMEDOUT",
  // macOS gives this error for the address of a connection that was reset.
  ...(Deno.build.os === "darwin" ? ["EINVAL"] : []),
]);

/**
 * Returns the next connection, skipping those that failed while they were queued. A delay after such a failure would
 * let health checks fill the queue faster than it drains.
 *
 * @throws if the listener is closed, or if a resource such as file descriptors has run out
 */
export async function acceptNext(listener: Deno.TcpListener): Promise<Deno.TcpConn> {
  while (true) {
    try {
      return await listener.accept();
    } catch (error) {
      if (!(error instanceof Error && "code" in error && CONNECTION_ERRORS.has(error.code))) throw error;
    }
  }
}
