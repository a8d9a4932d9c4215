/** Socket helpers for setting up and tearing down a peer connection. */
import type { Clock } from "../../core/base/ports.ts";
import type { Milliseconds } from "../../core/base/ids.ts";
import { type ByteStream, closeSocket, writeAll } from "../common/tcp/byte_stream.ts";
import type { PeerTiming } from "./timing.ts";

/** The maximum number of incoming bytes to discard while waiting for the peer to read a rejection. */
const LINGER_BYTES_MAX = 64 * 1024;

export const BEGIN_BYTES = 3;

/** @param begun the first BEGIN_BYTES from the peer, or fewer if it sent no more */
export function beginsTls(begun: Uint8Array): boolean {
  const [type, major, minor = 0] = begun;
  // A walraft handshake is never mistaken for TLS here. It starts with a small frame length, so its third
  // byte is 0.
  return type === 22 && major === 3 && minor > 0;
}

/** Applies the handshake timeout to a step that precedes the handshake. Closes the socket if the step fails. */
export async function inTime<T>(
  socket: ByteStream,
  clock: Clock,
  { openMs }: Pick<PeerTiming, "openMs">,
  step: Promise<T>,
): Promise<T> {
  let cancel = () => {};
  const late = new Promise<never>((_resolve, reject) => {
    cancel = clock.after(openMs, () => reject(new Error(`The other side sent nothing for ${openMs} ms`)));
  });
  try {
    return await Promise.race([step, late]);
  } catch (error) {
    closeSocket(socket);
    throw error;
  } finally {
    cancel();
  }
}

/**
 * Writes a connection's final bytes and closes it after the peer has had time to read them. Closing a socket
 * with unread input resets the connection, and the reset could overtake the final bytes.
 */
export async function writeLast(
  socket: ByteStream,
  bytes: Uint8Array,
  clock: Clock,
  lingerMs: Milliseconds,
): Promise<void> {
  const cancel = clock.after(lingerMs, () => closeSocket(socket));
  try {
    await writeAll(socket, bytes);
    await socket.closeWrite();
    const waste = new Uint8Array(4 * 1024);
    for (let wasted = 0; wasted < LINGER_BYTES_MAX;) {
      const count = await socket.read(waste);
      if (count === null) break;
      wasted += count;
    }
  } catch {
    // The peer disconnected or the timer expired, so nothing more can be sent.
  } finally {
    cancel();
    closeSocket(socket);
  }
}
