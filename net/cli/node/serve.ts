/** Defines `walraft serve`, which runs a node until it receives a signal. */
import { ConsoleEvents } from "../../../core/host/console_events.ts";
import { queueServerLog } from "../../../core/host/server_log.ts";
import { SystemClock } from "../../../core/host/system_clock.ts";
import { command, type CommandContext, EXIT } from "../command.ts";
import { readServeOptions, SERVE_OPTIONS } from "../../options/node/read_serve_options.ts";
import { STOP_MS_MAX, stopByDeadline } from "./stop_deadline.ts";

export const SERVE = command({
  name: "serve",
  summary: "run a node",
  args: [],
  options: SERVE_OPTIONS,
  examples: [
    "walraft serve --data ./data",
    "walraft serve --data ./node-2 --http 127.0.0.1:4002 --raft 127.0.0.1:7002 --join 127.0.0.1:7001",
  ],
  notes:
    `A node with existing data resumes as the same member. It ignores --bootstrap, and uses --join only to find
other nodes. A node with an empty data directory joins the cluster at the --join addresses. If all of those
nodes are empty and have the same --join list, they bootstrap a cluster together. A node with no --bootstrap,
--join, cluster secret or --raft-tls starts a single-node cluster.

Listening on an address other than 127.0.0.1, localhost or ::1 requires encryption and authentication. --raft
needs a cluster secret or --raft-tls. Client listeners need --tls-cert and --tls-key, plus a token (or --tls-ca
for dqlite). --insecure relaxes the rules for client listeners. On any address, a node that has a token accepts
other nodes only with a cluster secret or --raft-tls.

Ctrl-C or SIGTERM stops the node cleanly (exit code 0). SIGHUP is ignored.`,
  endsBySignal: true,
  read: readServeOptions,
  async run(options, { entry, signal }) {
    // A closed terminal or a log rotation sends this signal, and Deno's other listeners undo `nohup`.
    Deno.addSignalListener("SIGHUP", () => {});
    const log = queueServerLog(new ConsoleEvents(options.logLevel, options.logFormat));
    const { startNode } = await import("../../node/start_node.ts");
    const ending = endOf(signal, options.exitWithParent);
    try {
      // Race startup against shutdown, so that a node can be stopped while it is still waiting for its cluster.
      const node = await Promise.race([startNode(entry, options), ending.then(() => undefined)]);
      if (node === undefined) return EXIT.ok;
      node.events.event("stopping", { reason: await ending });
      if (await stopByDeadline(node, new SystemClock(), options.shutdownDelayMs)) return EXIT.ok;
      node.events.event("shutdown_timed_out", {
        limitMs: options.shutdownDelayMs + STOP_MS_MAX,
        advice:
          "no acknowledged write is lost; start the node again to update its .db files from the Raft log",
      });
      return EXIT.failure;
    } finally {
      await log?.flush();
    }
  },
});

/** Resolves with the reason when the node must stop. */
function endOf(signal: CommandContext["signal"], endsWithInput: boolean): Promise<string> {
  return new Promise((resolve) => {
    const onAbort = (): void => resolve(String(signal.reason));
    if (signal.aborted) onAbort();
    signal.addEventListener("abort", onAbort);
    // A read error counts as the end of input.
    if (endsWithInput) readToEnd().catch(() => {}).then(() => resolve("end of standard input"));
  });
}

async function readToEnd(): Promise<void> {
  const bytes = new Uint8Array(1024);
  while (await Deno.stdin.read(bytes) !== null);
}
