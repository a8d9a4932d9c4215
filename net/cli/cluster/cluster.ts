import { type HostPort, isLoopback } from "../../common/host_port.ts";
import { command } from "../command.ts";
import {
  checkClusterSecret,
  NODE_TUNING,
  readNodeTuning,
  tuningFlags,
} from "../../options/node/node_options.ts";
import type { NodeTuning } from "../../server/serve_options.ts";
import { checkArchive } from "../../options/node/check_archive.ts";
import { checkListeners, LISTEN, readProtocolAddresses } from "../../options/node/port_options.ts";
import { CONFIG } from "../../options/shared_options.ts";
import { UsageError } from "../../common/usage_error.ts";
import { sharedPath } from "./cluster_plan.ts";

export interface ClusterOptions extends Pick<NodeTuning, "token" | "tokenFile" | "clusterSecrets"> {
  readonly dataDirectory: string;
  readonly nodes: number;
  readonly httpPort: number;
  readonly raftPort: number;
  /** The first node's addresses for additional protocols. */
  readonly listen: ReadonlyMap<string, HostPort>;
  readonly restart: boolean;
  /** Additional flags for every node. */
  readonly flags: readonly string[];
}

const port = <Name extends string>(name: Name, standard: number, help: string) =>
  ({ kind: "integer", name, value: "PORT", default: standard, min: 1, max: 65_535, help }) as const;

/** The first node's ports. The other nodes use the ports that follow. */
export const PORTS = [
  port("http-port", 4_001, "HTTP port of the first node"),
  port("raft-port", 7_001, "Raft port of the first node"),
] as const;

export const CLUSTER = command({
  name: "cluster",
  summary: "run a local development cluster",
  args: [],
  options: [
    {
      kind: "text",
      name: "data",
      value: "DIR",
      help: "parent directory of the nodes' data directories (required)",
    },
    { kind: "integer", name: "nodes", value: "COUNT", default: 3, min: 1, max: 9, help: "number of nodes" },
    ...PORTS,
    LISTEN,
    { kind: "boolean", name: "restart", default: false, help: "restart a node that exits" },
    ...NODE_TUNING,
    CONFIG,
  ],
  examples: ["walraft cluster --data ./data", "walraft cluster --data ./data --nodes 5 --restart"],
  notes:
    `Each node runs in its own process, on consecutive ports. By default, the nodes listen on 127.0.0.1:4001, :4002
and :4003, and store their data in node-1, node-2 and node-3. Running the command again on the same directory
reuses that data. The nodes share this machine's CPU cores, and --readers and --processes apply to each node.
With a token, the nodes get a random cluster secret unless you set one.

The command prints "ready URL URL URL" once there is a leader and all nodes are ready. It also prints each
node's process ID, so you can kill a node to test failover. Ctrl-C or SIGTERM stops all nodes cleanly (exit
code 0). The nodes also stop if this process dies.`,
  endsBySignal: true,
  read(given, reader): ClusterOptions {
    const { nodes, httpPort, raftPort } = given;
    checkPort(httpPort, nodes, reader.origin("http-port"));
    checkPort(raftPort, nodes, reader.origin("raft-port"));
    const ranges: [string, number][] = [["--http-port", httpPort], ["--raft-port", raftPort]];
    const listen = readProtocolAddresses(given.listen, reader.origin("listen"));
    for (const [protocol, { host, port }] of listen) {
      if (!isLoopback(host)) {
        throw new UsageError(
          `Cannot listen on ${host}: a development cluster is local only; use 127.0.0.1`,
        );
      }
      checkPort(port, nodes, reader.origin("listen"));
      ranges.push([`--listen ${protocol}`, port]);
    }
    checkNoOverlap(ranges, nodes);
    const tuning = readNodeTuning(reader);
    const { token, tokenFile, clusterSecrets } = tuning;
    if (tokenFile !== undefined && tokenFile.tokens.length > 1 && sharedPath(tokenFile) === undefined) {
      throw new UsageError(
        `Cannot use ${tokenFile.path} for a development cluster: it contains two tokens, so every node must read it; use a regular file`,
      );
    }
    checkListeners(listen, tuning);
    const dataDirectory = reader.required("data");
    checkClusterSecret(tuning);
    checkArchive(tuning, `${dataDirectory}/node-1`);
    return {
      dataDirectory,
      nodes,
      httpPort,
      raftPort,
      listen,
      restart: given.restart,
      token,
      tokenFile,
      clusterSecrets,
      flags: tuningFlags(reader),
    };
  },
  run: async (options, context) =>
    await (await import("./development_cluster.ts")).runCluster(options, context),
});

function checkNoOverlap(ranges: readonly (readonly [string, number])[], nodes: number): void {
  ranges.forEach(([name, port], index) => {
    const [otherName, otherPort] =
      ranges.slice(0, index).find(([, other]) => Math.abs(other - port) < nodes) ?? [];
    if (otherName === undefined) return;
    throw new UsageError(
      `Cannot use ${otherName} ${otherPort} with ${name} ${port}: the ports of ${nodes} nodes overlap`,
    );
  });
}

/** Throws UsageError if the last node's port would exceed 65535. */
export function checkPort(first: number, nodes: number, origin: string): void {
  const last = first + nodes - 1;
  if (last <= 65_535) return;
  throw new UsageError(
    `Cannot use ${first} for ${origin}: ${nodes} nodes need ports up to ${last}, but the highest port is 65535`,
  );
}
