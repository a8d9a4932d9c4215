import { isFromOtherLog } from "../../../core/base/history/index_range.ts";
import { messageOf } from "../../../core/base/thrown.ts";
import { timeText } from "../../../core/base/text/time_text.ts";
import { formatDuration } from "../../options/amount.ts";
import type { ArchiveInfo, Client, ClientOptions, ClusterInfo, DatabaseInfo } from "../../client/mod.ts";
import { groupMounts, type Mount } from "../../client/cluster/mount_report.ts";
import { diskWarnings } from "../../client/cluster/disk_report.ts";
import {
  ASK_MS_MAX,
  askMembers,
  certificateWarnings,
  findOtherClusters,
  findTrouble,
  newestView,
} from "../../client/cluster/health.ts";
import { type CommandContext, EXIT } from "../command.ts";
import { type ConnectionOptions, openClient } from "../connection/client_command.ts";
import { alignTable } from "../terminal/table_format.ts";
import { formatBytes } from "../../common/format_bytes.ts";
import { formatJson } from "../terminal/json_output.ts";
import { type DiskStatus, formatDisks, readDisks } from "./disk_status.ts";
import { formatMounts, readMounts, toMountJson } from "./mount_status.ts";
import { SHOWN_MAX } from "./status.ts";

const text = (value: number | undefined): string => (value === undefined ? "-" : String(value));

function describeNode({ members }: ClusterInfo, id: number): string {
  const name = members.find((member) => member.id === id)?.name;
  return name === undefined ? `node ${id}` : `node ${id} (${name})`;
}

/** Formats the cluster summary, followed by tables of members and databases. */
export function formatStatus(
  cluster: ClusterInfo,
  databases: readonly DatabaseInfo[] | string,
  columns: number | undefined,
  trouble: readonly string[] = [],
  mounts: readonly Mount[] = groupMounts(cluster.mounts ?? [], []),
): string {
  const leader = cluster.leaderId === undefined ? "none" : describeNode(cluster, cluster.leaderId);
  const hasNames = cluster.members.some(({ name }) => name !== undefined);
  const head = `cluster ${cluster.clusterId}  leader ${leader}  term ${cluster.term}  ` +
    `committed ${cluster.commitIndex}  tip ${cluster.tip}${
      cluster.changing ? "  (membership change in progress)" : ""
    }\n` +
    `reported by node ${cluster.nodeId} (${cluster.role})\n${formatHistory(cluster, databases)}${
      formatArchive(cluster.archive)
    }\n${trouble.map((line) => `trouble: ${line}\n`).join("")}${trouble.length === 0 ? "" : "\n"}`;
  const members = alignTable(
    [
      "id",
      ...hasNames ? ["name"] : [],
      "role",
      "http",
      "raft",
      "weight",
      "domain",
      "match index",
      "lag",
      "last contact",
    ],
    cluster.members.map((member) => [
      String(member.id),
      ...hasNames ? [member.name ?? "-"] : [],
      member.role,
      member.httpAddress,
      member.raftAddress,
      String(member.weight),
      String(member.failureDomain),
      text(member.matchIndex),
      // A restore skips indexes, so the distance from an index before it is not a number of entries.
      isFromOtherLog(cluster.tip, member.matchIndex ?? cluster.tip) ? "unknown" : text(member.lag),
      member.lastContactMs === undefined ? "-" : `${Math.round(member.lastContactMs)} ms`,
    ]),
    [true, ...hasNames ? [false] : [], false, false, false, true, true, true, true, true],
    columns,
  );
  const shown = typeof databases === "string" ? databases : databases.slice(0, SHOWN_MAX);
  const more = shown.length === databases.length
    ? ""
    : "and more: narrow the list with walraft status --prefix TEXT\n";
  const mountText = formatMounts(mounts);
  return `${head}${members}\n${formatDatabases(shown, columns)}${more}${mountText && `\n${mountText}`}`;
}

/** Formats the status as JSON. If the databases could not be listed, `databases` is null and `databases_error` says why. */
function statusJson(
  cluster: ClusterInfo,
  databases: readonly DatabaseInfo[] | string,
  trouble: readonly string[],
  traffic: DiskStatus | undefined,
  mounts: readonly Mount[],
): string {
  const isListed = typeof databases !== "string";
  return formatJson({
    cluster,
    trouble,
    databases: isListed ? databases.slice(0, SHOWN_MAX) : null,
    databasesError: isListed ? null : databases,
    truncated: isListed && databases.length > SHOWN_MAX,
    ...mounts.length > 0 && { mounts: mounts.map(toMountJson) },
    ...traffic &&
      {
        disks: traffic.members.map(({ id, freeBytes, disk }) => ({ id, freeBytes, ...disk })),
        largestDatabases: traffic.largest,
      },
  });
}

const HISTORY_LIMITS = { log_bytes: "--log-bytes", disk: "free disk space" } as const;

/** Formats how far back the responding node can read, which a single database's history may not reach. */
function formatHistory(
  { retainMs, historyLimit }: ClusterInfo,
  databases: readonly DatabaseInfo[] | string,
): string {
  if (retainMs === 0) return "history off, because --retain is 0\n";
  if (retainMs === undefined || typeof databases === "string") return "";
  const oldestMs = databases.reduce(
    (ms, { historyTime }) => Math.min(ms, historyTime?.getTime() ?? ms),
    Infinity,
  );
  if (oldestMs === Infinity) return "";
  const reachMs = Math.max(0, Date.now() - oldestMs);
  const limit = historyLimit === undefined || historyLimit === "retain"
    ? `kept for ${formatDuration(retainMs)}`
    : `limited by ${HISTORY_LIMITS[historyLimit]}`;
  return `history back to ${timeText(oldestMs)} (${roughDuration(reachMs)}), ${limit}\n`;
}

/** Formats the archive's lag, upload interval and last verification. */
function formatArchive(archive: ArchiveInfo | undefined): string {
  if (archive === undefined) return "";
  const { url, behindMs, waitingDatabases, everyMs, intervalMs, provenAt, problem } = archive;
  const lag = behindMs === 0 ? "up to date" : `${roughDuration(behindMs)} behind`;
  const behind = problem === undefined ? lag : `not archiving${behindMs === 0 ? "" : `, ${lag}`}`;
  const verified = provenAt === undefined ? "not verified yet" : `verified ${timeText(provenAt.getTime())}`;
  const stretched =
    `  each database is uploaded every ${roughDuration(intervalMs)} instead of every ${
      roughDuration(everyMs)
    }: ` +
    `${waitingDatabases} are waiting; raise --archive-requests\n`;
  return `archive ${url}  ${behind}  ${verified}\n${intervalMs > everyMs ? stretched : ""}`;
}

function roughDuration(milliseconds: number): string {
  const seconds = milliseconds / 1_000;
  if (seconds < 120) return `${seconds < 1 ? seconds.toFixed(1) : Math.round(seconds)} s`;
  return seconds < 7_200 ? `${Math.round(seconds / 60)} min` : `${Math.round(seconds / 3_600)} h`;
}

export function formatDatabases(
  databases: readonly DatabaseInfo[] | string,
  columns: number | undefined,
): string {
  if (typeof databases === "string") return `databases unknown: ${databases}\n`;
  if (databases.length === 0) return "no databases\n";
  const hasNotes = databases.some(({ paused }) => paused);
  const hasClusters = databases.some(({ cluster }) => cluster !== undefined);
  return alignTable(
    [
      "database",
      "pages",
      "size",
      "index",
      "checkpoint",
      ...hasClusters ? ["cluster"] : [],
      ...hasNotes ? ["note"] : [],
    ],
    databases.map((database) => [
      database.name,
      String(database.pages),
      formatBytes(database.bytes),
      String(database.index),
      String(database.checkpointIndex),
      ...hasClusters ? [database.cluster ?? ""] : [],
      ...hasNotes ? [database.undone ? "kept by a rollback" : database.paused ? "paused" : ""] : [],
    ]),
    [false, true, true, true, true],
    columns,
  );
}

/** Fetches the cluster status. It prefers the leader's response, because only the leader knows each node's lag. */
export async function fetchStatus(
  client: Client,
  signal: AbortSignal,
): Promise<{ cluster: ClusterInfo; databases: readonly DatabaseInfo[] | string }> {
  const cluster = await client.cluster({ signal });
  if (cluster.leaderId === undefined) return { cluster, databases: "no leader is known" };
  return { cluster, databases: await listDatabases(client, signal) };
}

function listDatabases(
  client: Client,
  signal: AbortSignal,
  prefix?: string,
): Promise<readonly DatabaseInfo[] | string> {
  return client.databases({ signal, prefix, limit: SHOWN_MAX + 1 }).catch(messageOf);
}

interface StatusOptions extends ConnectionOptions {
  readonly prefix?: string | undefined;
  readonly json?: boolean;
  readonly check?: boolean;
  readonly disk?: boolean;
}

/** Client options for a single attempt on a single node. */
const ONCE = { attemptsMax: 1, discover: false };

/**
 * Prints the cluster status. Every node is queried, because each node has the best information about its own
 * disk and data. Returns exit code 1 if there is no leader or, with `check`, if there is any problem. Throws
 * if no node responds.
 * @param fetch replaces the global `fetch`
 */
export async function runStatus(
  options: StatusOptions,
  { output, signal }: CommandContext,
  fetch: Pick<ClientOptions, "fetch"> = {},
): Promise<number> {
  const scheme = options.urls[0]?.startsWith("https:") ? "https" : "http";
  const openUrl = (url: string, timeoutMs = Math.min(ASK_MS_MAX, options.timeoutMs)): Client =>
    openClient({ ...options, urls: [url], timeoutMs }, output, { ...fetch, ...ONCE });
  const openMember = (address: string, timeoutMs?: number): Client =>
    openUrl(`${scheme}://${address}`, timeoutMs);
  const first = await openClient(options, output, fetch).cluster({ signal });
  // Without --disk, a nearly full disk only causes a warning, so that scripts get the same output and exit code.
  const quick = openClient({ ...options, timeoutMs: Math.min(ASK_MS_MAX, options.timeoutMs) }, output, {
    ...fetch,
    ...ONCE,
  });
  const disks = options.disk || options.json ? undefined : quick.traffic({ signal }).catch(() => undefined);
  const [responses, others] = await Promise.all([
    askMembers(first, (address) => openMember(address).cluster({ signal })),
    findOtherClusters(first, options.urls, (url) => openUrl(url).cluster({ signal })),
  ]);
  const cluster = newestView(first, responses);
  const address = cluster.members.find(({ id }) => id === cluster.nodeId)?.httpAddress;
  const client = cluster === first || address === undefined
    ? openClient(options, output, fetch)
    : openMember(address, options.timeoutMs);
  let databases = await listDatabases(client, signal, options.prefix);
  // In a fleet, only a complete listing finds every name that is lost or that two clusters serve.
  if (options.check && typeof databases !== "string" && databases[SHOWN_MAX]?.cluster !== undefined) {
    databases = await client.databases({ signal, prefix: options.prefix }).catch(messageOf);
  }
  const trouble = [...others, ...findTrouble(cluster, responses, options.urls.join())].map(({ text }) =>
    text
  );
  const hasLeader = cluster.leaderId !== undefined;
  // Without a leader, listing the databases fails. Report that error, because it explains why there is no
  // leader.
  if (!hasLeader && typeof databases === "string") trouble.unshift(databases);
  const shown = hasLeader || typeof databases !== "string" ? databases : "no leader is known";
  const mounts = hasLeader && typeof databases !== "string"
    ? await readMounts(client, cluster, options.prefix, { output, signal })
    : groupMounts(cluster.mounts ?? [], []);
  const traffic = options.disk ? await readDisks(client, signal) : undefined;
  for (const warning of diskWarnings(traffic?.members ?? [])) trouble.push(warning);
  output.stdout(
    options.json
      ? statusJson(cluster, shown, trouble, traffic, mounts)
      : formatStatus(cluster, shown, output.columns, trouble, mounts),
  );
  if (traffic !== undefined && !options.json) output.stdout(`\n${formatDisks(traffic, output.columns)}`);
  for (const warning of diskWarnings((await disks)?.members ?? [])) output.stderr(`warning: ${warning}\n`);
  for (const warning of certificateWarnings(cluster, responses)) output.stderr(`warning: ${warning}\n`);
  const isHealthy = trouble.length === 0 && typeof databases !== "string";
  return hasLeader && (isHealthy || !options.check) ? EXIT.ok : EXIT.failure;
}
