import { resolve } from "node:path";
import { SETTINGS_DATABASE } from "../../../core/base/settings.ts";
import type { FleetCluster } from "../../client/mod.ts";
import { UsageError } from "../../common/usage_error.ts";
import { EXIT } from "../command.ts";
import type { ClientContext } from "../connection/client_command.ts";
import type { OptionReader } from "../../options/option_reader.ts";
import type { OptionSpec, OptionValues } from "../../options/option_spec.ts";
import { type NginxRules, nginxRules } from "./routes_nginx.ts";

export const ROUTES_OPTIONS = [
  {
    kind: "text",
    name: "proxy-listen",
    value: "TEXT",
    default: "127.0.0.1:4000",
    help: 'with routes, the arguments of nginx\'s listen directive, such as "443 ssl"',
  },
  {
    kind: "boolean",
    name: "map",
    default: false,
    help: "with routes, also list each database's cluster, which saves a hop",
  },
  {
    kind: "text",
    name: "tls-name",
    value: "HOST",
    defaultText: "a cluster's only host name, or localhost",
    help: "with routes, the name that nginx requires in every node's certificate",
  },
] as const satisfies readonly OptionSpec[];

/** The public CAs on Debian, Ubuntu and Alpine. */
const SYSTEM_CA_FILE = "/etc/ssl/certs/ca-certificates.crt";

interface RoutesOptions extends Pick<NginxRules, "listen" | "caFile" | "tlsName"> {
  /** Whether to list each database's cluster. */
  readonly hasMap: boolean;
}

export function readRoutesOptions(
  { proxyListen, map, tlsName }: OptionValues<typeof ROUTES_OPTIONS>,
  reader: OptionReader,
): RoutesOptions {
  if (!/^[\w.:[\]*/=-][\w.:[\]*/= -]*$/.test(proxyListen)) {
    throw new UsageError(
      `Cannot use ${JSON.stringify(proxyListen)} for ${
        reader.origin("proxy-listen")
      }: specify an address or a port, and any parameters`,
    );
  }
  if (tlsName !== undefined && !/^[\w.-]+$/.test(tlsName)) {
    throw new UsageError(
      `Cannot use ${JSON.stringify(tlsName)} for ${reader.origin("tls-name")}: specify a host name`,
    );
  }
  const caFile = reader.source("tls-ca") === undefined ? SYSTEM_CA_FILE : resolve(reader.required("tls-ca"));
  return { listen: proxyListen, caFile, tlsName, hasMap: map };
}

/** Runs `walraft fleet routes`. */
export async function printRoutes(options: RoutesOptions, context: ClientContext): Promise<number> {
  const { client, output, signal } = context;
  const fleet = await client.fleet({ signal });
  if (fleet === undefined) {
    throw new Error("Cannot print routes: this cluster belongs to no fleet; run walraft fleet init first");
  }
  const present = fleet.clusters.filter(({ state }) => state !== "left");
  const isOwn = ({ name, state }: FleetCluster): boolean => name === fleet.cluster && state === "member";
  const clusters = [...present.filter(isOwn), ...present.filter((each) => !isOwn(each))];
  const owners = options.hasMap ? await readOwners(clusters, context) : undefined;
  output.stdout(nginxRules({ ...options, clusters, owners }));
  return EXIT.ok;
}

async function readOwners(
  clusters: readonly FleetCluster[],
  { client, signal }: ClientContext,
): Promise<Map<string, string>> {
  const owners = new Map<string, string>();
  // A joining cluster has no databases, and cannot list them.
  for (const cluster of clusters.filter(({ state }) => state !== "joining")) {
    for (const { name } of await client.pinned(cluster).databases({ signal })) {
      if (name !== SETTINGS_DATABASE) owners.set(name, cluster.name);
    }
  }
  return owners;
}
