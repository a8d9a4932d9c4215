import { CLUSTER_NAME_PATTERN, CLUSTER_URLS_MAX, isClusterUrl } from "../../common/fleet_names.ts";
import { UsageError } from "../../common/usage_error.ts";
import { EXIT } from "../command.ts";
import { clientCommand, readUrls } from "../connection/client_command.ts";
import { JSON_OPTION } from "../terminal/json_output.ts";
import { printRoutes, readRoutesOptions, ROUTES_OPTIONS } from "./routes.ts";

/** Each action, with whether it takes a cluster name, and the options that apply to it. */
const ACTIONS = {
  status: { isNamed: false, options: ["json"] },
  init: { isNamed: true, options: ["urls"] },
  join: { isNamed: true, options: ["urls"] },
  leave: { isNamed: true, options: [] },
  replace: { isNamed: true, options: ["urls", "nodes-stopped"] },
  advertise: { isNamed: false, options: ["urls"] },
  repair: { isNamed: false, options: [] },
  routes: { isNamed: false, options: ["proxy-listen", "map", "tls-name"] },
} as const satisfies Record<string, { isNamed: boolean; options: readonly string[] }>;

type Action = keyof typeof ACTIONS;

const CHOICES = Object.keys(ACTIONS);

export const FLEET = clientCommand({
  name: "fleet",
  summary: "show a fleet's clusters, add, remove or replace one, or repair its store (experimental)",
  args: [
    { name: "[action]", help: `${CHOICES.join(", ")} (default: status)`, choices: CHOICES },
    { name: "[name]", help: "cluster name, for init, join, leave and replace" },
  ],
  options: [
    {
      kind: "text",
      name: "urls",
      value: "URLS",
      defaultText: "the nodes' advertised HTTP addresses",
      help: "comma-separated URLs at which clients reach this cluster",
    },
    {
      kind: "boolean",
      name: "nodes-stopped",
      default: false,
      help: "with replace, confirm that every node of the former cluster is permanently stopped",
    },
    ...ROUTES_OPTIONS,
    JSON_OPTION,
  ],
  examples: [
    "walraft fleet init a",
    "walraft fleet join b --url http://10.0.1.1:4001",
    "walraft fleet",
    "walraft fleet replace b --nodes-stopped --url http://10.0.2.1:4001",
    "walraft fleet routes --map > /etc/nginx/conf.d/walraft.conf",
  ],
  notes:
    `A fleet is a set of clusters that share one namespace of databases. Start all their nodes with the same --fleet.

  status     shows each cluster's size and load, unfinished moves, and differing or missing MySQL users;
             exits with 1 on a problem
  init       starts a fleet with the cluster at --url, which may be in use
  join       adds the new, empty cluster at --url, and copies the fleet's tokens and defaults to it
  leave      removes a cluster that has no databases, or that never finished joining
  replace    lets the new or recovered cluster at --url take the place of a lost one
  advertise  changes the URLs of the cluster at --url, for example after its nodes have changed
  repair     rebuilds the fleet's store from the clusters, after it has lost objects or was restored
  routes     prints nginx rules that route libSQL clients to the cluster that has their database

Every action is safe to interrupt; run it again to finish.`,
  read({ action: word = "status", name, urls, nodesStopped, json, ...given }, reader) {
    if (!CHOICES.includes(word)) {
      throw new UsageError(`Unknown command "fleet ${word}"; use one of: ${CHOICES.join(", ")}`);
    }
    const action = word as Action;
    const own: readonly string[] = ACTIONS[action].options;
    const specific: readonly string[] = Object.values(ACTIONS).flatMap(({ options }) => options);
    const stray = reader.given.find(({ spec: { name }, origin }) =>
      specific.includes(name) && !own.includes(name) && origin.startsWith("--")
    );
    if (stray !== undefined) {
      throw new UsageError(`Cannot use ${stray.origin} with fleet ${action}; remove it`);
    }
    if (action === "replace" && !nodesStopped) {
      throw new UsageError(
        "Cannot replace a cluster without --nodes-stopped: a former node that still runs could accept writes, " +
          "which would be lost. Stop all of them permanently, and then add that option",
      );
    }
    const clusterUrls = urls === undefined ? undefined : readClusterUrls(urls, reader.origin("urls"));
    return {
      action,
      name: readName(action, name),
      clusterUrls,
      json,
      routes: readRoutesOptions(given, reader),
    };
  },
  async run(options, context) {
    const { action, name, clusterUrls } = options;
    if (action === "status") return await (await import("./fleet_status.ts")).showFleet(options, context);
    if (action === "routes") return await printRoutes(options.routes, context);
    if (action === "repair") return await (await import("./repair.ts")).repairFleet(context);
    const membership = await import("./membership.ts");
    if (action === "init") await membership.foundFleet(options, context);
    else if (action === "join") await membership.joinFleet(options, context);
    else if (action === "leave") await membership.leaveFleet(name, context);
    else if (action === "replace") await membership.replaceCluster(options, context);
    else await membership.advertiseUrls(clusterUrls, context);
    return EXIT.ok;
  },
});

function readName(action: Action, name: string | undefined): string {
  if (!ACTIONS[action].isNamed) {
    if (name === undefined) return "";
    throw new UsageError(`Unexpected argument "${name}": fleet ${action} takes no name`);
  }
  if (name === undefined) throw new UsageError(`Specify the cluster's name: walraft fleet ${action} NAME`);
  if (CLUSTER_NAME_PATTERN.test(name)) return name;
  throw new UsageError(
    `Cannot use "${name}" as a cluster name: use up to 32 lowercase letters, digits and hyphens, and start with no hyphen`,
  );
}

function readClusterUrls(text: string, origin: string): string[] {
  const urls = readUrls(text).map((url) => url.replace(/\/$/, ""));
  if (urls.length <= CLUSTER_URLS_MAX && urls.every(isClusterUrl)) return urls;
  throw new UsageError(
    `Cannot use "${text}" for ${origin}: specify up to ${CLUSTER_URLS_MAX} http:// or https:// URLs without a path`,
  );
}
