/** The worker's connection to the test's thread. It loads first, so that it also reports a failure to start. */
import process from "node:process";
import { parentPort, workerData } from "node:worker_threads";
import {
  BlockingPort,
  type FromProcedure,
  type FromWorker,
} from "../client/procedures/local/local_messages.ts";

export const port = new BlockingPort<FromWorker, FromProcedure>(workerData, 1);

/** The second message wakes the test's thread if it is not blocked on the port. */
export function send(message: FromWorker): void {
  port.send(message);
  parentPort!.postMessage(0);
}

// A thread that is blocked on the port would not receive the worker's `error` event.
process.on("uncaughtException", (thrown) => {
  send({ kind: "crash", reason: thrown?.stack ?? String(thrown) });
  process.exit(1);
});
