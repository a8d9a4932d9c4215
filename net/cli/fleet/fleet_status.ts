/** Implements `walraft fleet` without an action. */
import { SETTINGS_DATABASE } from "../../../core/base/settings.ts";
import type { UnfinishedMove } from "../../../core/service/fleet.ts";
import { isWalraftError, type Traffic } from "../../client/mod.ts";
import { alignTable } from "../terminal/table_format.ts";
import { formatBytes } from "../../common/format_bytes.ts";
import { visible } from "../../common/visible_text.ts";
import { EXIT } from "../command.ts";
import { describeError } from "../terminal/describe_error.ts";
import { formatJson } from "../terminal/json_output.ts";
import {
  ACCOUNTS_ADVICE,
  type ComparedAccount,
  differenceText,
  differingAccounts,
} from "./differing_accounts.ts";
import { type FleetContext, type Peer, peersOf, requireFleet } from "./peers.ts";

interface ClusterReport extends Pick<Peer, "name" | "clusterId" | "urls" | "state"> {
  readonly reachable: boolean;
  readonly databases: number | undefined;
  readonly bytes: number | undefined;
  /** The free disk space of the node that has the least. */
  readonly freeBytes: number | undefined;
  readonly readsPerSecond: number | undefined;
  readonly writesPerSecond: number | undefined;
  /** Undefined if the cluster did not respond, or the token is not an admin's. */
  readonly moves: readonly UnfinishedMove[] | undefined;
  readonly problems: readonly string[];
}

interface Found extends ClusterReport {
  readonly names: readonly string[];
}

/** The time after which a cluster is shown as unreachable. */
const CLUSTER_MS_MAX = 5_000;
/** The load is the average over this period. */
const LOAD_MS = 60_000;
/** The number of unfinished moves that the text shows per cluster. `--json` shows all. */
const MOVES_SHOWN_MAX = 20;
/** The number of names with two owners that are confirmed per cluster. `walraft fleet repair` lists all. */
const CONFLICTS_SHOWN_MAX = 20;
const MISSING_ADVICE = "a user cannot read the databases of a cluster that lacks it; " +
  "run its CREATE USER and GRANT statements again, or remove it with walraft token revoke";

export async function showFleet(
  { json, timeoutMs }: { readonly json: boolean; readonly timeoutMs: number },
  context: FleetContext,
): Promise<number> {
  const { output } = context;
  const { id, cluster, clusters: listed } = await requireFleet(context, "stale");
  const peers = peersOf(listed, context, Math.min(timeoutMs, CLUSTER_MS_MAX));
  const found = await Promise.all(peers.map(reportOn));
  const clusters = await withConflicts(found, timeoutMs, context);
  const problems = clusters.flatMap(({ name, problems }) =>
    problems.map((problem) => `cluster ${name}: ${problem}`)
  );
  // Like the unfinished moves, the accounts need a leader and an admin token.
  const readable = peers.filter((_, at) => found[at]!.moves !== undefined);
  const members = readable.filter(({ state }) => state === "member").map(({ name }) => name);
  const accounts = await differingAccounts(readable, members).catch(
    (error) => {
      context.signal.throwIfAborted();
      output.stderr(`Warning: ${describeError(error)}\n`);
      return [];
    },
  );
  const differing = accounts.filter(({ differences }) => differences.length > 0);
  const missingUsers = accounts.flatMap(({ id, missingFrom }) =>
    missingFrom.length > 0 ? [{ id, missingFrom }] : []
  );
  if (json) {
    const differingUsers = differing.map(({ id, differences, copies }) => ({
      id,
      differences,
      clusters: [...copies.keys()].sort(),
    }));
    output.stdout(formatJson({ id, cluster, clusters, differingUsers, missingUsers }));
  } else {
    const header = ["cluster", "state", "databases", "size", "free disk", "reads/s", "writes/s", "urls"];
    const isNumber = header.map((_, at) => at >= 2 && at < 7);
    output.stdout(`Fleet ${id}\n\n${alignTable(header, clusters.map(toRow), isNumber, output.columns)}`);
    const sections = {
      "Unfinished moves": clusters.flatMap(moveLines),
      "Differing users": differing.length === 0 ? [] : [...differing.map(differenceText), ACCOUNTS_ADVICE],
      "Missing users": missingUsers.length === 0 ? [] : [...missingUsers.map(absenceText), MISSING_ADVICE],
      "Problems": problems,
    };
    for (const [heading, lines] of Object.entries(sections)) {
      if (lines.length > 0) {
        output.stdout(`\n${heading}:\n${lines.map((line) => `  ${visible(line)}\n`).join("")}`);
      }
    }
  }
  return problems.length === 0 ? EXIT.ok : EXIT.failure;
}

function absenceText({ id, missingFrom }: Pick<ComparedAccount, "id" | "missingFrom">): string {
  return `the MySQL user ${id} is missing from cluster${missingFrom.length > 1 ? "s" : ""} ${
    missingFrom.join(", ")
  }`;
}

/** Adds a problem for each name that two clusters serve. A database that is moving can be in two lists too. */
async function withConflicts(
  found: readonly Found[],
  timeoutMs: number,
  { client, signal }: FleetContext,
): Promise<ClusterReport[]> {
  const seen = new Set<string>();
  const reports: ClusterReport[] = [];
  for (const { names, ...report } of found) {
    const problems = [...report.problems];
    for (const prefix of names.filter((name) => seen.has(name)).slice(0, CONFLICTS_SHOWN_MAX)) {
      const call = { signal, timeoutMs: Math.min(timeoutMs, CLUSTER_MS_MAX) };
      await client.databases({ ...call, prefix, limit: 1 }).catch((error) =>
        problems.push(describeError(error))
      );
    }
    for (const name of names) seen.add(name);
    reports.push({ ...report, problems });
  }
  return reports;
}

async function reportOn({ name, clusterId, urls, state, client, step, call }: Peer): Promise<Found> {
  const errors: string[] = [];
  const ask = <T>(request: Promise<T>): Promise<T | undefined> =>
    request.catch((error) => {
      call.signal?.throwIfAborted();
      if (!isWalraftError(error, "forbidden")) errors.push(describeError(error));
      return undefined;
    });
  const [health, listing, traffic, unfinished] = await Promise.all([
    ask(client.health(call)),
    ask(client.databases({ ...call, level: "stale" })),
    ask(client.traffic(call)),
    ask(step("unfinished", {})),
  ]);
  const databases = listing?.filter((database) => database.name !== SETTINGS_DATABASE);
  const free = traffic?.members.flatMap(({ freeBytes }) => freeBytes ?? []) ?? [];
  const found = [
    ...state === "founding" ? [`it has not claimed all its names; run walraft fleet init ${name} again`] : [],
    ...health?.trouble.map(({ text }) => text) ?? [],
  ];
  return {
    name,
    clusterId,
    urls,
    state,
    reachable: health !== undefined || listing !== undefined,
    databases: databases?.length,
    bytes: databases?.reduce((sum, { bytes }) => sum + bytes, 0),
    freeBytes: free.sort((a, b) => a - b)[0],
    readsPerSecond: traffic && rateOf(traffic, "reads"),
    writesPerSecond: traffic && rateOf(traffic, "writes"),
    moves: unfinished?.moves,
    names: databases?.map((database) => database.name) ?? [],
    // A cluster with a known problem usually fails the other requests for the same reason.
    problems: found.length > 0 ? found : errors.slice(0, 1),
  };
}

function rateOf({ stepMs, members }: Traffic, kind: "reads" | "writes"): number {
  const rates = members.map((member) => {
    const recent = member[kind].rates.slice(-Math.ceil(LOAD_MS / stepMs));
    return recent.reduce((sum: number, rate) => sum + (rate ?? 0), 0) / Math.max(1, recent.length);
  });
  return Math.round(10 * rates.reduce((sum, rate) => sum + rate, 0)) / 10;
}

function toRow(cluster: ClusterReport): string[] {
  const show = (value: number | undefined, format: (value: number) => string = String): string =>
    value === undefined ? "-" : format(value);
  return [
    cluster.name,
    cluster.reachable ? cluster.state : "unreachable",
    show(cluster.databases),
    show(cluster.bytes, formatBytes),
    show(cluster.freeBytes, formatBytes),
    show(cluster.readsPerSecond),
    show(cluster.writesPerSecond),
    cluster.urls.join(","),
  ];
}

function moveLines({ name: own, moves = [] }: ClusterReport): string[] {
  const lines = moves.slice(0, MOVES_SHOWN_MAX).map(({ name, state, cluster }) => {
    const texts: Record<UnfinishedMove["state"], string> = {
      sending: `${own} is sending it to ${cluster}`,
      receiving: `${own} is receiving it from ${cluster}`,
      sealed: `${own} holds its requests until the move to ${cluster} is decided`,
      arriving: `${own} waits for the move from ${cluster} to be decided`,
      unreleased: `${own} still has its old copy; run walraft move ${name} --to ${cluster}`,
      lost: `it moved from ${cluster} to ${own}, which lacks it; restore it from an archive, or drop it`,
    };
    return `${name}: ${texts[state]}`;
  });
  const more = moves.length - lines.length;
  return more === 0 ? lines : [...lines, `${more} more in ${own}; --json lists them`];
}
