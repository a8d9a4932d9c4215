import { type HostPort, isLoopback } from "../../common/host_port.ts";
import { command } from "../command.ts";
import { checkClusterSecret, NODE_TUNING, readNodeTuning, tuningFlags } from "../node/node_options.ts";
import { type NodeTuning, type StartWarning } from "../../server/serve_options.ts";
import { Insistence } from "../node/older_directory.ts";
import { checkArchive } from "../../server/open_archive.ts";
import { checkListeners, LISTEN, readProtocolAddresses } from "../node/port_options.ts";
import { OLD_CLUSTER_OPTIONS } from "../options/old_options.ts";
import { CONFIG } from "../options/shared_options.ts";
import { UsageError } from "../../common/usage_error.ts";

export interface ClusterOptions extends Pick<NodeTuning, "token" | "clusterSecrets"> {
  readonly dataDirectory: string;
  readonly nodes: number;
  readonly httpPort: number;
  readonly raftPort: number;
  /** The first node's addresses for additional protocols. */
  readonly listen: ReadonlyMap<string, HostPort>;
  readonly restart: boolean;
  /** Additional flags for every node. */
  readonly flags: readonly string[];
  readonly warnings: readonly StartWarning[];
}

const port = <Name extends string>(name: Name, standard: number, help: string) =>
  ({ kind: "integer", name, value: "PORT", default: standard, min: 1, max: 65_535, help }) as const;

/** The first node's ports. The other nodes use the ports that follow. */
export const PORTS = [
  port("http-port", 4_001, "HTTP port of the first node"),
  port("raft-port", 7_001, "port of the first node for other nodes"),
] as const;

export const CLUSTER = command({
  name: "cluster",
  summary: "run a development cluster on this machine, each node a process of its own",
  args: [],
  options: [
    {
      kind: "text",
      name: "data",
      value: "DIR",
      help: "folder with one folder for each node below it (required)",
    },
    { kind: "integer", name: "nodes", value: "COUNT", default: 3, min: 1, max: 9, help: "number of nodes" },
    ...PORTS,
    LISTEN,
    { kind: "boolean", name: "restart", default: false, help: "start a node again that ended by itself" },
    ...NODE_TUNING,
    ...OLD_CLUSTER_OPTIONS,
    CONFIG,
  ],
  notes:
    `Node i listens on PORT + i, counted from 0, of each kind: with --nodes 3 the URLs are http://127.0.0.1:4001, :4002 and
:4003 (folders node-1, node-2, node-3). Started again on the same folder it continues with the data there. When a
leader serves and all nodes are ready, one line "ready URL URL URL" is printed. The process id of each node is printed,
so that one can be killed to see what happens; it is reported, and started again only with --restart. Ctrl-C and
SIGTERM stop all nodes cleanly (exit code 0); the nodes also stop when this process dies.`,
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
          `Cannot listen on ${host} with a development cluster: it serves this machine only; use 127.0.0.1`,
        );
      }
      checkPort(port, nodes, reader.origin("listen"));
      ranges.push([`--listen ${protocol}`, port]);
    }
    mustBeApart(ranges, nodes);
    const tuning = readNodeTuning(reader);
    const { token, clusterSecrets } = tuning;
    checkListeners(listen, tuning);
    const dataDirectory = reader.required("data");
    const insistence = new Insistence(reader.isOlderDirectory(`${dataDirectory}/node-1`), reader.warnings);
    checkClusterSecret(tuning, insistence);
    checkArchive(tuning, `${dataDirectory}/node-1`);
    return {
      dataDirectory,
      nodes,
      httpPort,
      raftPort,
      listen,
      restart: given.restart,
      token,
      clusterSecrets,
      flags: tuningFlags(reader),
      // Warnings about accepted legacy options are left out, because each node logs its own.
      warnings: reader.warnings,
    };
  },
  run: async (options, context) =>
    await (await import("./development_cluster.ts")).runCluster(options, context),
});

function mustBeApart(ranges: readonly (readonly [string, number])[], nodes: number): void {
  ranges.forEach(([name, port], index) => {
    const [otherName, otherPort] = ranges.slice(0, index).find(([, other]) =>
      Math.abs(other - port) < nodes
    ) ?? [];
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
    `Cannot use ${first} for ${origin}: ${nodes} nodes need ports up to ${last}, the last is 65535`,
  );
}
