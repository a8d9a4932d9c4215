/** Finds and formats the mounts for `walraft status`. */
import { unprotectedAdvice } from "../../../core/base/mounts/unprotected_advice.ts";
import {
  describeLag,
  describeUnnamed,
  groupMounts,
  type Mount,
  readStoredMounts,
  readUnnamed,
} from "../../client/cluster/mount_report.ts";
import type { Client, ClusterInfo } from "../../client/mod.ts";
import { visible } from "../../common/visible_text.ts";
import type { CommandContext } from "../command.ts";
import { describeError } from "../terminal/describe_error.ts";

/** These reads need executors, and `status` must also work while those are stuck. */
const READ_MS_MAX = 10_000;

/** After a failure, it prints a warning, and returns what it has found. */
export async function readMounts(
  client: Client,
  { mounts: leases = [] }: ClusterInfo,
  prefix: string | undefined,
  context: Pick<CommandContext, "output" | "signal">,
): Promise<Mount[]> {
  const signal = AbortSignal.any([context.signal, AbortSignal.timeout(READ_MS_MAX)]);
  let mounts = groupMounts(leases, []);
  try {
    mounts = groupMounts(leases, await readStoredMounts(client, { prefix }, signal));
    for (const [at, mount] of mounts.entries()) {
      if (mount.filesDatabase === undefined) continue;
      mounts[at] = { ...mount, unnamed: await readUnnamed(client, mount.filesDatabase, signal) };
    }
  } catch (error) {
    if (context.signal.aborted) throw error;
    context.output.stderr(`warning: the list of mounts may be incomplete: ${describeError(error)}\n`);
  }
  return mounts;
}

export function toMountJson(mount: Mount): object {
  const { owner, unnamed, standbys = [] } = mount;
  const withState = standbys.map((each) => ({ ...each, current: describeLag(mount, each) === "current" }));
  return { ...mount, owner, unnamed, standbys: withState };
}

export function formatMounts(mounts: readonly Mount[]): string {
  return mounts.flatMap(linesOf).map((line) => `${visible(line)}\n`).join("");
}

/**
 * A mount is listed under its first named database. Scripts search for "NAME is mounted", so each database of a running
 * mount has such a line, and a stopped mount's line avoids the word.
 */
function linesOf(mount: Mount): string[] {
  const { databases, owner, filesDatabase, named, unnamed = [], standbys = [] } = mount;
  const name = databases.find((each) => each !== filesDatabase) ?? filesDatabase;
  const contents = databases.map((database) => {
    const content = database === filesDatabase
      ? "files"
      : named.find((each) => each.database === database)?.path;
    return content === undefined ? database : `${database} (${content})`;
  }).join(", ");
  const mounted = `is mounted by ${owner}${formatFacts(factsOf(mount))}`;
  const others = owner === undefined ? [] : databases.filter((each) => each !== name);
  return [
    `${name} ${owner === undefined ? "is stopped: it has no owner, and rejects SQL writes" : mounted}`,
    ...standbys.map((each) =>
      `  standby: ${each.name}${formatFacts([...factsOf(each), describeLag(mount, each)])}`
    ),
    ...contents === name ? [] : [`  databases: ${contents}`],
    ...unnamed.length === 0 ? [] : [`  SQLite databases among its files: ${describeUnnamed(unnamed)}`],
    ...mount.unprotected === undefined ? [] : [`  Warning: ${unprotectedAdvice(mount.unprotected)}`],
    ...mount.atQuota ? ["  Its size quota recently rejected a commit; see walraft quota"] : [],
    ...others.map((database) => `${database} ${mounted}`),
  ];
}

function factsOf({ position, setAside = 0 }: Pick<Mount, "position" | "setAside">): string[] {
  return [
    ...position === undefined ? [] : [`files at version ${position}`],
    ...setAside === 0 ? [] : [`${setAside} ${setAside === 1 ? "file" : "files"} in .walraft/set-aside`],
  ];
}

function formatFacts(facts: readonly string[]): string {
  return facts.length === 0 ? "" : `: ${facts.join(", ")}`;
}
