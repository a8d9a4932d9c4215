import { checkPort, PORTS } from "../cluster/cluster.ts";
import { command } from "../command.ts";
import { HIDDEN_STORAGE, tuningFlags } from "../../options/node/node_options.ts";
import { CONFIG } from "../../options/shared_options.ts";

export interface DemoOptions {
  /** If undefined, a new temporary directory is used. */
  readonly dataDirectory: string | undefined;
  readonly httpPort: number;
  readonly raftPort: number;
  readonly stay: boolean;
  /** Additional flags for every node. */
  readonly flags: readonly string[];
}

export const NODE_COUNT = 3;

export const DEMO = command({
  name: "demo",
  summary: "run a three-node demo with sample data and a leader failover",
  args: [],
  options: [
    {
      kind: "text",
      name: "data",
      value: "DIR",
      defaultText: "a new temporary directory",
      help: "directory for the nodes' data",
    },
    ...PORTS,
    { kind: "boolean", name: "stay", default: true, help: "keep the cluster running after the failover" },
    ...HIDDEN_STORAGE,
    CONFIG,
  ],
  examples: ["walraft demo", "walraft demo --stay false"],
  notes:
    `The demo loads sample data into the database cities, writes and reads on each node, and kills and restarts the
leader. It then prints the web console's address, and keeps running under a light load. In a terminal, press k to
kill the leader again. Press Ctrl-C to stop the nodes, which deletes their data unless you passed --data.`,
  endsBySignal: true,
  read({ data, httpPort, raftPort, stay }, reader): DemoOptions {
    checkPort(httpPort, NODE_COUNT, reader.origin("http-port"));
    checkPort(raftPort, NODE_COUNT, reader.origin("raft-port"));
    return { dataDirectory: data, httpPort, raftPort, stay, flags: tuningFlags(reader) };
  },
  run: async (options, context) => await (await import("./run_demo.ts")).runDemo(options, context),
});
