import type { Drain } from "../waits/drain.ts";
import type { WebSocket } from "./websocket.ts";

const GOING_AWAY = 1001;
/** How long to wait for the client's Close frame. A client that reads only during its own calls never sends one. */
const CLOSE_MS_MAX = 200;

/** During shutdown, closes the WebSocket as soon as it is idle. */
export function drainSocket(drain: Drain, socket: WebSocket, isIdle: () => boolean): void {
  let timer: ReturnType<typeof setTimeout> | undefined;
  const session = {
    drain(): boolean {
      if (socket.readyState === socket.OPEN) {
        if (isIdle()) socket.close(GOING_AWAY, "The node is stopping; use another node");
      } else if (socket.bufferedAmount === 0) timer ??= setTimeout(() => socket.terminate(), CLOSE_MS_MAX);
      return false;
    },
  };
  drain.sessions.add(session);
  socket.once("close", () => {
    clearTimeout(timer);
    drain.sessions.delete(session);
  });
}
