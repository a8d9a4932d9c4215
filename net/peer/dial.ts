import type { Clock } from "../../core/base/ports.ts";
import { DiallerHandshake, type DiallerOptions, HandshakeRejected, type Opening } from "./wire/handshake.ts";
import { type ByteStream, closeSocket } from "../common/tcp/byte_stream.ts";
import { parseAddress } from "./address.ts";
import type { TransportContext } from "./context.ts";
import { openConnection } from "./open_connection.ts";
import { inTime } from "./socket.ts";
import type { PeerTiming } from "./timing.ts";

/**
 * Opens a TCP connection to `address` within `openMs`. Nagle's algorithm is disabled because small frames are
 * latency-sensitive.
 *
 * @param signal aborts the attempt
 */
export async function dial(
  address: string,
  clock: Clock,
  timing: PeerTiming,
  signal: AbortSignal,
): Promise<Deno.TcpConn> {
  const late = new AbortController();
  const cancel = clock.after(timing.openMs, () => late.abort());
  try {
    const attempt = AbortSignal.any([signal, late.signal]);
    const socket = await Deno.connect({ ...parseAddress(address), signal: attempt });
    if (attempt.aborted) {
      closeSocket(socket);
      throw attempt.reason;
    }
    socket.setNoDelay(true);
    return socket;
  } catch (error) {
    if (!late.signal.aborted) throw error;
    throw new Error(`Cannot connect to ${address} within ${timing.openMs} ms`, { cause: error });
  } finally {
    cancel();
  }
}

interface DialOptions
  extends
    Omit<DiallerOptions, "secret" | "certificate">,
    Pick<TransportContext, "secrets" | "tls" | "clock" | "timing"> {
  readonly address: string;
  /** Aborts the attempt. */
  readonly signal: AbortSignal;
}

export interface Opened {
  readonly socket: ByteStream;
  readonly opening: Opening;
}

/**
 * Tries this node's certificate and then each of its secrets until the peer accepts one. During a rotation,
 * some nodes accept only the old credential and others only the new one. Rejects with the errors of `dial`
 * and `openConnection`.
 */
export async function dialOpened(
  { address, secrets, tls, clock, timing, signal, ...wanted }: DialOptions,
): Promise<Opened> {
  const proofs = [tls, ...secrets].filter((proof) => proof !== undefined);
  let rejected: unknown;
  for (const proof of proofs.length > 0 ? proofs : [undefined]) {
    const tcp = await dial(address, clock, timing, signal);
    const close = () => closeSocket(tcp);
    signal.addEventListener("abort", close, { once: true });
    try {
      const secured = typeof proof === "object"
        ? { secret: undefined, ...await inTime(tcp, clock, timing, proof.connect(tcp)) }
        : { secret: proof, socket: tcp };
      const handshake = new DiallerHandshake({ ...wanted, ...secured });
      return {
        socket: secured.socket,
        opening: await openConnection(secured.socket, handshake, clock, timing),
      };
    } catch (error) {
      if (!(error instanceof HandshakeRejected) || error.code !== "secret") throw error;
      rejected = error;
    } finally {
      signal.removeEventListener("abort", close);
    }
  }
  throw rejected;
}
