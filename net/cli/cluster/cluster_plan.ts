/** Computes the arguments and environment for each node of a development cluster. */
import { statSync } from "node:fs";
import { resolve } from "node:path";
import { formatHostPort } from "../../common/host_port.ts";
import type { TokenFile } from "../../common/token_file.ts";
import type { ClusterOptions } from "./cluster.ts";

export interface PlannedNode {
  /** The node's name, such as `node-1`, which is also the name of its directory. */
  readonly name: string;
  readonly dataDirectory: string;
  readonly httpAddress: string;
  readonly raftAddress: string;
  readonly url: string;
  readonly serveArgs: readonly string[];
}

export function planNodes(options: ClusterOptions): PlannedNode[] {
  const raftAddresses = Array.from({ length: options.nodes }, (_, i) => `127.0.0.1:${options.raftPort + i}`);
  const start = options.nodes === 1 ? ["--bootstrap", "true"] : ["--join", ...raftAddresses];
  return Array.from({ length: options.nodes }, (_, i) => {
    const name = `node-${i + 1}`;
    const dataDirectory = `${options.dataDirectory}/${name}`;
    const httpAddress = `127.0.0.1:${options.httpPort + i}`;
    const raftAddress = raftAddresses[i] as string;
    const serveArgs = [
      "serve",
      "--data",
      dataDirectory,
      "--http",
      httpAddress,
      "--raft",
      raftAddress,
      ...[...options.listen].flatMap(([protocol, { host, port }]) => [
        "--listen",
        `${protocol}=${formatHostPort({ host, port: port + i })}`,
      ]),
      "--exit-with-parent",
      "true",
      ...options.flags,
      ...start,
    ];
    return { name, dataDirectory, httpAddress, raftAddress, url: `http://${httpAddress}`, serveArgs };
  });
}

/** Returns the path of the token file, or undefined if other processes cannot read it, as with a pipe. */
export function sharedPath({ path }: TokenFile): string | undefined {
  const absolute = resolve(path);
  // These paths name a different file in each process.
  if (/^\/(dev\/(stdin$|fd\/)|proc\/)/.test(absolute)) return undefined;
  return statSync(absolute, { throwIfNoEntry: false })?.isFile() ? absolute : undefined;
}

/**
 * Returns the environment for the nodes. Secrets are passed in the environment, because flags are visible in
 * process lists. Variables that configure the `cluster` command itself are removed. For example, an inherited
 * WALRAFT_BOOTSTRAP would make every node bootstrap, and WALRAFT_JOIN would make every node join.
 */
export function nodeEnvironment(
  environment: Readonly<Record<string, string | undefined>>,
  { token, tokenFile, clusterSecrets }: Pick<ClusterOptions, "token" | "tokenFile" | "clusterSecrets">,
): Record<string, string> {
  const result: Record<string, string> = {};
  for (const [name, value] of Object.entries(environment)) {
    if (value === undefined || (name.startsWith("WALRAFT_") && name !== "WALRAFT_SELF_COMMAND")) continue;
    result[name] = value;
  }
  // Nodes that read the file themselves accept both of its tokens, and reload it when it changes.
  const path = tokenFile && sharedPath(tokenFile);
  if (path !== undefined) result.WALRAFT_TOKEN_FILE = path;
  else if (token !== undefined) result.WALRAFT_TOKEN = token;
  if (clusterSecrets.length > 0) result.WALRAFT_CLUSTER_SECRET = clusterSecrets.join(" ");
  return result;
}
