/** Changes which clusters belong to a fleet. Every command can be interrupted and run again. */
import { isSince05, isSuccessor } from "../../../core/base/history/cluster_lineage.ts";
import { SETTINGS_DATABASE } from "../../../core/base/settings.ts";
import { ALL_DATABASES } from "../../../core/service/quota_table.ts";
import { toNodeUrl } from "../../client/calls/topology.ts";
import { writeSettings } from "../../client/cluster/settings_rows.ts";
import { type FleetCluster, isWalraftError } from "../../client/mod.ts";
import { compatibilityWrites } from "../../../core/base/tables/compatibility_table.ts";
import { CLUSTER_URLS_MAX } from "../../common/fleet_names.ts";
import { isUnfinished } from "../backup/archive/unfinished_restore.ts";
import { type ConnectionOptions, openClient } from "../connection/client_command.ts";
import { copyRevocations, copyTokens } from "./copy_tokens.ts";
import { accountsProblem, differingAccounts } from "./differing_accounts.ts";
import { optionDifference, optionsOf } from "./node_options.ts";
import {
  type FleetContext,
  onAvailable,
  onEach,
  OPTIONAL_MS_MAX,
  ownPeer,
  type Peer,
  peersOf,
  requireFleet,
} from "./peers.ts";
import { releaseCopies } from "./release_copies.ts";

export interface MembershipOptions extends ConnectionOptions {
  readonly name: string;
  /** The URLs to advertise. They default to the nodes' HTTP addresses. */
  readonly clusterUrls: readonly string[] | undefined;
}

/** The time after which a node of a replaced cluster counts as stopped. */
const PROBE_MS_MAX = 3_000;

export async function foundFleet(
  { name, clusterUrls }: MembershipOptions,
  context: FleetContext,
): Promise<void> {
  const own = await ownPeer(name, context);
  const urls = clusterUrls ?? await nodeUrls(own);
  for (;;) {
    const { left } = await own.step("found", { cluster: name, urls });
    if (left === 0) break;
    context.output.stderr(`Claiming database names: ${left} left\n`);
  }
  await printMember(context);
}

export async function joinFleet(
  { name, clusterUrls }: MembershipOptions,
  context: FleetContext,
): Promise<void> {
  const own = await ownPeer(name, context);
  const before = await survey(own, context);
  const members = before.others.filter(({ state }) => state !== "joining");
  await requireSameOptions(own, members, `join the fleet as ${name}`);
  // A member joins again to receive revocations or to end a restore, which must not wait for other accounts.
  const differing = before.listed?.state === "member" ? [] : await differingAccounts([own, ...members]);
  if (differing.length > 0) {
    throw new Error(`Cannot join the fleet as ${name}: ${accountsProblem(differing)}`);
  }
  // This fails if the store has lost the newest list of clusters, whose place the next one would take.
  await onEach(members, "update", ({ step }) => step("refresh", {}));
  await own.step("join", { cluster: name, urls: clusterUrls ?? await nodeUrls(own) });

  // From here on, a command that creates or revokes a token also finds this cluster.
  const { others } = await survey(own, context);
  try {
    await onEach(others, "update", ({ step }) => step("refresh", {}));
    await onEach(others, "copy the revoked tokens of", (other) => copyRevocations(other, own));
    await copyTokens(others, own, context);
  } catch (cause) {
    const advice = `Run the command again, or cancel it with walraft fleet leave ${name}`;
    throw new Error(`${(cause as Error).message}. ${advice}`, { cause });
  }
  if (before.listed?.state !== "member" && members.length > 0) await copyDefaults(members[0]!, own);
  await own.step("admit", {});
  await endRestoring(own, context);
  await onEach(others, "update", ({ step }) => step("refresh", {}));
  await printMember(context);
}

/** A join also copies tokens again, so it does not show that an interrupted restore is unwanted. */
async function endRestoring(own: Peer, context: FleetContext): Promise<void> {
  if (await isUnfinished(undefined, { client: own.client, signal: context.signal })) {
    return context.output.stderr(
      "Warning: a restore from an archive is unfinished; run walraft restore --all again. To give it up, run " +
        `DROP TABLE unfinished_restores in database ${SETTINGS_DATABASE}, and then this command again\n`,
    );
  }
  await own.step("restoring", { isRestoring: false });
}

export async function leaveFleet(name: string, context: FleetContext): Promise<void> {
  const fleet = await requireFleet(context);
  const peers = peersOf(fleet.clusters, context);
  const leaving = peers.find((peer) => peer.name === name);
  const others = peers.filter((peer) => peer !== leaving);
  if (!fleet.clusters.some((cluster) => cluster.name === name)) {
    throw new Error(
      `Cannot remove cluster ${name}: there is no such cluster; walraft fleet lists the clusters`,
    );
  }
  if (leaving?.state === "joining") {
    // A cluster that never finished joining may be gone.
    await (others.find((peer) => peer.name === fleet.cluster) ?? leaving).step("leave", { cluster: name });
  } else if (leaving !== undefined) {
    await requireNoDatabases(leaving);
    // An interrupted revocation may have reached only this cluster.
    await onEach(others, "update", (other) => copyRevocations(leaving, other));
    const differing = (await differingAccounts(peers)).filter(({ copies }) => copies.has(name));
    if (differing.length > 0) {
      throw new Error(`Cannot remove cluster ${name} from the fleet: ${accountsProblem(differing)}`);
    }
    const [failure] = (await releaseCopies([leaving], peers, () => true, context)).failures;
    if (failure !== undefined) {
      throw new Error(`Cannot drop the old copy of ${failure.name}: ${failure.error}`);
    }
    await leaving.step("leave", { cluster: name });
  }
  await onEach(others, "update", ({ step }) => step("refresh", {}));
  context.output.stdout(
    `Cluster ${name} has left the fleet. Stop its nodes once no client is configured with its URLs\n`,
  );
}

/** The cluster checks this too, but only after its old copies have been dropped. */
async function requireNoDatabases({ name: cluster, client, call }: Peer): Promise<void> {
  for (const { name } of await client.databases(call)) {
    if (name === SETTINGS_DATABASE || (await client.locate(name, call)).state !== "here") continue;
    throw new Error(
      `Cannot remove cluster ${cluster} from the fleet: it has databases, such as ${name}; move or drop every database first`,
    );
  }
}

export async function advertiseUrls(
  clusterUrls: readonly string[] | undefined,
  context: FleetContext,
): Promise<void> {
  const own = await ownPeer((await requireFleet(context)).cluster, context);
  await own.step("advertise", { urls: clusterUrls ?? await nodeUrls(own) });
  await onEach((await survey(own, context)).others, "update", ({ step }) => step("refresh", {}));
  await printMember(context);
}

/** Several clusters may be lost together, so the others need not be available. */
export async function replaceCluster(options: MembershipOptions, context: FleetContext): Promise<void> {
  const { name, clusterUrls } = options;
  const own = await ownPeer(name, context);
  const { listed: former, others: all } = await survey(own, context, OPTIONAL_MS_MAX);
  if (former === undefined || former.state === "left") {
    throw new Error(`Cannot replace cluster ${name}: the fleet has no such cluster`);
  }
  if (former.clusterId !== own.clusterId) await requireStopped(former, options, context);
  const others = await onAvailable(
    all,
    "reach",
    context,
    ({ client, call }) =>
      client.cluster(call).catch((error) => isWalraftError(error, "unauthorized") || Promise.reject(error)),
  );
  await requireSameOptions(own, others, `replace cluster ${name}`);
  await onEach(others, "update", ({ step }) => step("refresh", {}));
  // A recovered cluster has tokens already, and serves them as soon as it has replaced the former one.
  await onEach(others, "copy the revoked tokens of", (other) => copyRevocations(other, own));
  await own.step("replace", { cluster: name, urls: clusterUrls ?? await nodeUrls(own), restores: true });
  await onEach(others, "update", ({ step }) => step("refresh", {}));
  await onEach(others, "copy the revoked tokens of", (other) => copyRevocations(other, own));
  // Without tokens, applications cannot write to a new cluster before its databases are restored.
  const hasData = isSuccessor(own.clusterId, former.clusterId) ||
    (await own.client.databasesMatching("*", own.call)).length > 0;
  if (hasData) await copyTokens(others, own, context);
  await printMember(context);
  if (hasData) return;
  context.output.stdout(
    "Now restore its databases and tokens with walraft restore --all. If there is nothing to restore, " +
      `run walraft fleet join ${name}. Until then, commands for the whole fleet fail\n`,
  );
}

/** Reads the fleet from the store. `listed` is the cluster that has the name of `own`. */
async function survey(
  own: Peer,
  context: FleetContext,
  timeoutMs?: number,
): Promise<{ listed: FleetCluster | undefined; others: Peer[] }> {
  const { clusters } = await own.step("survey", {});
  const others = peersOf(clusters.filter(({ name }) => name !== own.name), context, timeoutMs);
  return { listed: clusters.find(({ name }) => name === own.name), others };
}

async function requireSameOptions(own: Peer, others: readonly Peer[], action: string): Promise<void> {
  const [first, ...rest] = await onEach([own, ...others], "read the options of", optionsOf);
  for (const other of rest) {
    const difference = optionDifference(first!, other);
    if (difference !== undefined) throw new Error(`Cannot ${action}: ${difference}`);
  }
}

/** The replacement may have the same URLs, so a response counts unless it comes from another cluster. */
async function requireStopped(
  former: FleetCluster,
  connection: ConnectionOptions,
  { output, signal }: FleetContext,
): Promise<void> {
  await Promise.all(former.urls.map(async (url) => {
    const options = { ...connection, urls: [url], timeoutMs: PROBE_MS_MAX };
    const responds = await openClient(options, output, { attemptsMax: 1, discover: false }).cluster({
      signal,
    }).then(
      ({ clusterId }) => clusterId === former.clusterId,
      // A proxy in front of stopped nodes gives `invalid_answer`.
      (error) => isWalraftError(error, "tls_error") || (error.status > 0 && error.code !== "invalid_answer"),
    );
    if (!responds) return;
    throw new Error(
      `Cannot replace cluster ${former.name}: it still responds at ${url}; stop all its nodes first`,
    );
  }));
}

/** Makes new databases behave alike in both clusters. The target keeps any default that it has. */
async function copyDefaults(from: Peer, to: Peer): Promise<void> {
  const isDefault = ({ database }: { readonly database: string }): boolean => database === ALL_DATABASES;
  const settings = (await from.client.compatibility(from.call)).find(isDefault);
  const release = settings?.release ?? (isSince05(from.clusterId) ? undefined : "unknown");
  if (settings !== undefined || release !== undefined) {
    const writes = compatibilityWrites(ALL_DATABASES, { ...settings, release }, false);
    await writeSettings(
      to.client,
      writes.map(({ sql, parameters }) => ({ sql, params: parameters })),
      to.call,
    );
  }
  const quota = (await from.client.quotas(from.call)).find(isDefault);
  if (quota === undefined || (await to.client.quotas(to.call)).some(isDefault)) return;
  const { database, ...limits } = quota;
  await to.client.setQuota(database, limits, to.call);
}

/** Returns the nodes' advertised HTTP addresses, with the scheme that the command uses. Spares come last. */
async function nodeUrls({ client, call }: Peer): Promise<string[]> {
  const { members } = await client.cluster(call);
  return members.toSorted((a, b) => Number(a.role === "spare") - Number(b.role === "spare"))
    .slice(0, CLUSTER_URLS_MAX).map(({ httpAddress }) => toNodeUrl(httpAddress, client.nodes.urls[0]));
}

async function printMember(context: FleetContext): Promise<void> {
  const { id, cluster, clusters } = await requireFleet(context);
  const { urls } = clusters.find(({ name }) => name === cluster)!;
  context.output.stdout(`Cluster ${cluster} is a member of fleet ${id}, at ${urls.join(",")}\n`);
}
