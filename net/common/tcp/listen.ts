import { NodeError } from "../../../core/base/errors.ts";
import { messageOf } from "../../../core/base/thrown.ts";

/** A client that finds the queue full waits 1, 3, 7 or more seconds before it connects. Deno's default is 511. */
const BACKLOG = 4_096;

/**
 * Opens a TCP listener synchronously.
 *
 * @param port 0 lets the operating system choose
 * @param option the command-line option that set the address, for error messages
 * @param reusePort whether other processes may listen on the same port, if they set this flag too
 * @throws NodeError bad_request if the address is in use or not local
 */
export function listen(hostname: string, port: number, option: string, reusePort = false): Deno.TcpListener {
  try {
    return Deno.listen({ hostname, port, reusePort, tcpBacklog: BACKLOG });
  } catch (error) {
    throw new NodeError(
      "bad_request",
      `Cannot listen on ${hostname}:${port}: ${reasonOf(error)}; choose another address with ${option}`,
      { field: option },
      { cause: error },
    );
  }
}

/** Whether several processes can share a port's connections. Deno offers this only with `--unstable-net`. */
export const CAN_SHARE_PORTS: boolean = Deno.build.os === "linux" && "listenDatagram" in Deno;

/**
 * Like `listen`, but lets this process's children join the port. The port is first bound exclusively, which fails
 * if any other process has it. Otherwise, two nodes would silently split each other's clients.
 */
export function listenForSharing(hostname: string, port: number, option: string): Deno.TcpListener {
  const probe = listen(hostname, port, option);
  const { addr } = probe;
  probe.close();
  return listen(addr.hostname, addr.port, option, true);
}

function reasonOf(error: unknown): string {
  if (error instanceof Deno.errors.AddrInUse) return "it is in use";
  if (error instanceof Deno.errors.AddrNotAvailable) return "this machine has no such address";
  if (error instanceof Deno.errors.PermissionDenied) return "permission denied";
  return messageOf(error);
}
