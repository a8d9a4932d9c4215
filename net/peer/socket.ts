/** The few things done with a TCP socket before and after it is a connection. */
import type { Clock } from "../../core/base/ports.ts";
import type { Milliseconds } from "../../core/base/ids.ts";
import { type ByteStream, closeSocket, writeAll } from "../common/tcp/byte_stream.ts";
import type { PeerTiming } from "./timing.ts";

/** Bytes thrown away while a refusal is on its way. */
const LINGER_BYTES_MAX = 64 * 1024;

export const BEGIN_BYTES = 3;

/** @param begun the first BEGIN_BYTES of the other side, or fewer when it said no more */
export function beginsTls(begun: Uint8Array): boolean {
  const [type, major, minor = 0] = begun;
  // The third byte of an opening is 0, since it begins with its length.
  return type === 22 && major === 3 && minor > 0;
}

/** What comes before an opening may take as long as one. The socket is closed when it fails. */
export async function inTime<T>(
  socket: ByteStream,
  clock: Clock,
  { openMs }: Pick<PeerTiming, "openMs">,
  step: Promise<T>,
): Promise<T> {
  let cancel = () => {};
  const late = new Promise<never>((_resolve, reject) => {
    cancel = clock.after(openMs, () => reject(new Error(`The other side has said nothing for ${openMs} ms`)));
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
 * Writes the last bytes of a connection and closes it when the other side has had the time to read them. A socket
 * closed with unread bytes resets the connection, and the reset may overtake what was written last.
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
    // The other side is gone, or the time is up: there is nobody left to tell.
  } finally {
    cancel();
    closeSocket(socket);
  }
}
