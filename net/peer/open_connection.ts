import type { Clock } from "../../core/base/ports.ts";
import { FrameReader } from "./wire/frame_reader.ts";
import { frameBytes } from "./wire/frame.ts";
import { type Handshake, HandshakeRejected, type Opening } from "./wire/handshake.ts";
import { HELLO_FRAME_BYTES_MAX } from "./wire/hello.ts";
import { WireError } from "./wire/wire_error.ts";
import { type ByteStream, closeSocket, writeAll } from "../common/tcp/byte_stream.ts";
import { beginsTls, writeLast } from "./socket.ts";
import type { PeerTiming } from "./timing.ts";

/**
 * Runs a handshake over a socket. Rejects with HandshakeRejected if either side rejects the handshake, or
 * with another error if the socket fails or times out. The socket is closed on any failure. Regardless of
 * what the peer sends, only handshake frames are read, and each is limited to HELLO_FRAME_BYTES_MAX.
 */
export async function openConnection(
  socket: ByteStream,
  handshake: Handshake,
  clock: Clock,
  timing: PeerTiming,
): Promise<Opening> {
  let isLate = false;
  const cancel = clock.after(timing.openMs, () => {
    isLate = true;
    closeSocket(socket);
  });
  try {
    return await exchange(socket, handshake);
  } catch (error) {
    cancel();
    const rejection = toRejection(error);
    // If this side sends a rejection, await the write. This way, the socket counts toward the limit on
    // pending handshakes until it is closed.
    if (rejection === undefined || rejection.byPeer || isLate) closeSocket(socket);
    else await writeLast(socket, frameBytes(rejection.frame()), clock, timing.lingerMs);
    if (isLate) throw new Error(`The handshake timed out after ${timing.openMs} ms`, { cause: error });
    throw rejection ?? error;
  } finally {
    cancel();
  }
}

async function exchange(socket: ByteStream, handshake: Handshake): Promise<Opening> {
  const reader = new FrameReader(HELLO_FRAME_BYTES_MAX);
  const { send: first } = handshake.start();
  if (first !== undefined) await writeAll(socket, frameBytes(first));
  while (true) {
    const space = reader.space();
    const count = await socket.read(space);
    if (count === null) throw new Error("The other side closed the connection during the handshake");
    if (!reader.isMidFrame && beginsTls(space.subarray(0, count))) {
      const text = "Cannot accept TLS: this node was started without --raft-tls; start all nodes with it";
      throw new HandshakeRejected("secret", text, false);
    }
    const frames = reader.received(count);
    const frame = frames[0];
    if (frame === undefined) continue;
    // Each side waits for a reply before it sends again, so receiving more than one frame at a time is a
    // protocol violation.
    if (frames.length > 1 || reader.isMidFrame) {
      throw new WireError("Cannot complete the handshake: the peer sent a frame out of turn");
    }
    const { send, opening } = handshake.onFrame(frame);
    if (send !== undefined) await writeAll(socket, frameBytes(send));
    if (opening !== undefined) return opening;
  }
}

function toRejection(error: unknown): HandshakeRejected | undefined {
  if (error instanceof HandshakeRejected) return error;
  return error instanceof WireError ? new HandshakeRejected("protocol", error.message, false) : undefined;
}
