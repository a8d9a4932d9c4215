/** Compares the versions and the authentication options of clusters. Every node that responds counts. */
import { isWalraftError } from "../../client/mod.ts";
import { getFromNode, type Peer } from "./peers.ts";

/** The response to `GET /v1/fleet/options`. */
interface NodeOptions {
  readonly version: string;
  readonly options: Readonly<Record<string, string>>;
}

export interface ClusterOptions {
  readonly name: string;
  readonly nodes: readonly NodeOptions[];
}

/** A node that is down must not delay the command for long. */
const NODE_MS_MAX = 3_000;

export async function optionsOf(peer: Peer): Promise<ClusterOptions> {
  // This call waits for a node to respond, and discovers the others.
  await peer.client.cluster(peer.call).catch((error) => {
    if (!isWalraftError(error, "unauthorized")) throw error;
    throw new Error("it rejects this command's token; all clusters need the same admin token (--token-file)");
  });
  const responses = await Promise.allSettled(
    peer.client.nodes.urls.map((url) => getFromNode(peer, url, "/v1/fleet/options", NODE_MS_MAX)),
  );
  const nodes = responses.flatMap((each) => each.status === "fulfilled" ? [each.value as NodeOptions] : []);
  if (nodes.length === 0) throw (responses[0] as PromiseRejectedResult).reason;
  return { name: peer.name, nodes };
}

/** Returns why clients would not have the same access in both clusters, or undefined if they would. */
export function optionDifference(first: ClusterOptions, second: ClusterOptions): string | undefined {
  const nodes = [...first.nodes, ...second.nodes];
  const differing = [...new Set(nodes.flatMap(({ options }) => Object.keys(options)))]
    .filter((option) => new Set(nodes.map(({ options }) => options[option])).size > 1);
  if (differing.length === 0) return undefined;
  return `the nodes of clusters ${first.name} and ${second.name} differ in ${differing.join("; ")}. ` +
    "Restart them with the same authentication options";
}

/** Returns why the target may not understand the source's databases, or undefined if it will. */
export function versionDifference(source: ClusterOptions, target: ClusterOptions): string | undefined {
  const sorted = ({ nodes }: ClusterOptions) => nodes.map(({ version }) => version).sort(compareVersions);
  const [newest, oldest] = [sorted(source).at(-1)!, sorted(target)[0]!];
  if (compareVersions(newest, oldest) <= 0) return undefined;
  return `cluster ${source.name} runs walraft ${newest}, but ${target.name} runs ${oldest}; upgrade ${target.name} first`;
}

/** A development version precedes its release. Development versions of one release have no order. */
function compareVersions(first: string, second: string): number {
  const partsOf = (version: string): number[] => {
    const [release = "", suffix] = version.split("-");
    return [...release.split(".").map(Number), Number(suffix === undefined)];
  };
  const other = partsOf(second);
  return partsOf(first).map((part, at) => part - other[at]!).find((difference) => difference !== 0) ?? 0;
}
