/** Lists a fleet's databases for a client that cannot visit the clusters, as `net/client/fleet/list_fleet.ts` does. */
import { forEachConcurrently } from "../../../core/base/async/concurrently.ts";
import { NodeError } from "../../../core/base/errors.ts";
import { twoCopiesText } from "../../../core/base/failures/move_errors.ts";
import { mayHaveDatabases } from "../../../core/base/names/moved_names.ts";
import { SETTINGS_DATABASE } from "../../../core/base/settings.ts";
import type { NodeService } from "../../../core/service/node_service.ts";
import { may, mayCallSome, type Principal } from "../../common/principal.ts";
import { type FleetNames, isVisible } from "../access/fleet_access.ts";
import { isAccount, principalOf, type Tokens, toToken } from "../access/tokens.ts";
import { namePage } from "./cluster_calls.ts";
import { isRejection, missedText, type OtherClusters } from "./other_clusters.ts";
import type { NamePage } from "./relay_protocol.ts";

interface CatalogDeps {
  /** The node as the client uses it. */
  readonly node: NodeService;
  readonly clusters: Pick<OtherClusters, "call">;
  readonly tokens: Pick<Tokens, "accountRow">;
  readonly client: Principal;
}

type AccountDeps = Pick<CatalogDeps, "clusters" | "client">;

interface ClientPage extends NamePage {
  /** Set if the cluster lacks the client's account. */
  readonly isUnreadable?: true;
}

interface Part extends ClientPage {
  readonly cluster: string;
}

/** The maximum number of concurrent calls for single databases. */
const LOOKUPS_MAX = 16;

/** See `FleetAccess.listDatabases`. */
export async function listFleetNames(deps: CatalogDeps): Promise<FleetNames | undefined> {
  const { node } = deps;
  const view = await node.fleetView();
  if (view === undefined) return undefined;
  const left = view.clusters.filter(({ state }) => state === "left").map(({ name }) => name);
  const parts: Part[] = [];
  const missed = new Map<string, unknown>();
  const read = async (cluster: string): Promise<void> => {
    for (let after: string | null = ""; after !== null;) {
      const page: ClientPage =
        await (cluster === view.cluster ? namePage(node, after) : pageOf(cluster, after, deps));
      parts.push({ ...page, cluster });
      after = page.next;
    }
  };
  const members = view.clusters.filter(({ state }) => state !== "left");
  await Promise.all(members.map(({ name }) => read(name).catch((error) => missed.set(name, error))));
  if (missed.size > 0) {
    const message = `Cannot list the databases of ${missedText(missed)}`;
    throw new NodeError(
      "fleet_unavailable",
      `${message}; try again when every cluster is available, or name one database`,
    );
  }
  const names = listedNames(parts);
  const unlisted = mayHaveDatabases(parts.flatMap(({ moved }) => moved), left).filter((name) =>
    !names.has(name)
  );
  const unreadable = new Map(
    parts.flatMap(({ cluster, names, isUnreadable }) =>
      isUnreadable ? names.map((name) => [name, cluster]) : []
    ),
  );
  await forEachConcurrently(unlisted, LOOKUPS_MAX, async (name) => {
    const isFound = await isVisible(node, name).catch(async (error) => {
      if (!await isMissingAccount(error, deps)) throw error;
      const { cluster } = error.details;
      const exists = await deps.clusters.call(cluster, "has", { database: name });
      if (exists) unreadable.set(name, cluster);
      return exists;
    });
    if (isFound) names.add(name);
  });
  return { names: [...names].sort(), unreadable };
}

/** See `FleetAccess.lacksAccount`. */
export async function isMissingAccount(error: unknown, deps: AccountDeps): Promise<boolean> {
  if (!(error instanceof NodeError) || !isRejection(error.cause)) return false;
  return await lacksAccount(String(error.details.cluster), deps).catch(() => false);
}

async function lacksAccount(
  cluster: string,
  { clusters, client: { credential } }: AccountDeps,
): Promise<boolean> {
  return credential?.kind === "password" &&
    await clusters.call(cluster, "account", { id: credential.id }) === null;
}

/** Returns the names that the client may see by the grants of both clusters, or of the only one that has its account. */
async function pageOf(cluster: string, after: string, deps: CatalogDeps): Promise<ClientPage> {
  const { clusters, client } = deps;
  const isGranted = (name: string): boolean => maySee(client, name);
  const page: ClientPage = await clusters.call(cluster, "list", { after }, client.credential).then(
    async (page) => await pageOfDifferingAccount(cluster, after, deps) ?? page,
    async (error) => {
      if (!isRejection(error)) throw error;
      // An account can be stored in only one cluster.
      const page = await clusters.call(cluster, "list", { after });
      if (page.names.some(isGranted) && !await lacksAccount(cluster, deps)) throw error;
      return { ...page, isUnreadable: true };
    },
  );
  return {
    ...page,
    names: page.names.filter(isGranted),
    moved: page.moved.filter(({ name }) => isGranted(name)),
  };
}

/**
 * Returns the page if the client is a MySQL account that has other privileges in that cluster.
 * @throws Error if those privileges hide a database that this cluster grants
 */
async function pageOfDifferingAccount(
  cluster: string,
  after: string,
  { clusters, client, tokens }: CatalogDeps,
): Promise<NamePage | undefined> {
  const { credential } = client;
  if (credential?.kind !== "password" || !isAccount(credential.id)) return undefined;
  const row = await clusters.call(cluster, "account", { id: credential.id });
  if (row === null) return undefined;
  const copy = principalOf(toToken(row));
  if (copy.role === client.role && JSON.stringify(copy.grants) === JSON.stringify(client.grants)) {
    return undefined;
  }
  const page = await clusters.call(cluster, "list", { after });
  const hidden = page.names.filter((name) => maySee(client, name) && !maySee(copy, name));
  // A connection keeps the privileges that it had at login, even after a REVOKE in every cluster.
  const ownRow = await tokens.accountRow(credential.id);
  const own = ownRow && principalOf(toToken(ownRow));
  if (own !== null && hidden.some((name) => maySee(own, name))) {
    throw new Error(
      `user ${credential.id} has fewer privileges there; run the intended GRANT or REVOKE again`,
    );
  }
  return { ...page, names: page.names.filter((name) => maySee(copy, name)) };
}

function maySee(client: Principal, name: string): boolean {
  // The client's statements reach only this cluster's settings database.
  return name !== SETTINGS_DATABASE &&
    (client.role === "monitor" || may(client, "read", name) || mayCallSome(client, name));
}

/** @throws NodeError if two clusters list a name that has never moved */
function listedNames(parts: readonly Part[]): Set<string> {
  const moved = new Set(parts.flatMap((part) => part.moved.map(({ name }) => name)));
  const owners = new Map<string, string>();
  for (const { cluster, names } of parts) {
    for (const name of names) {
      const first = owners.getOrInsert(name, cluster);
      if (first === cluster || moved.has(name)) continue;
      throw new NodeError("data_damaged", twoCopiesText(name, [first, cluster].sort()));
    }
  }
  return new Set(owners.keys());
}
