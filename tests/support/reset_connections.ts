import { equal } from "node:assert/strict";

/** Leaves reset connections in a local port's queue. It blocks this thread, so no listener here can accept them first. */
export function queueResetConnections(port: number, count: number): void {
  const script = `for (let i = 0; i < ${count}; i++) {
    const socket = require("node:net").connect(${port}, "127.0.0.1", () => socket.resetAndDestroy());
  }`;
  equal(new Deno.Command("node", { args: ["-e", script] }).outputSync().code, 0);
}
