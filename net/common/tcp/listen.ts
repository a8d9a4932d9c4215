import { NodeError } from "../../../core/base/errors.ts";

/**
 * Opens a TCP listener synchronously.
 *
 * @param port 0 lets the operating system choose
 * @param option the command-line option that set the address, for error messages
 * @throws NodeError bad_request if the address is in use or not local
 */
export function listen(hostname: string, port: number, option: string): Deno.TcpListener {
  try {
    return Deno.listen({ hostname, port });
  } catch (error) {
    throw new NodeError(
      "bad_request",
      `Cannot listen on ${hostname}:${port}: ${reasonOf(error)}; choose another address with ${option}`,
      { field: option },
      { cause: error },
    );
  }
}

function reasonOf(error: unknown): string {
  if (error instanceof Deno.errors.AddrInUse) return "it is in use";
  if (error instanceof Deno.errors.AddrNotAvailable) return "this machine has no such address";
  if (error instanceof Deno.errors.PermissionDenied) return "permission denied";
  return error instanceof Error ? error.message : String(error);
}
