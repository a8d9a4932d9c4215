/** Decides whether `restore --all` moves the cluster to unused log indexes. See `core/base/history/index_range.ts`. */
import { SETTINGS_DATABASE } from "../../../core/base/settings.ts";
import { type DatabaseInfo, isWalraftError } from "../../client/mod.ts";
import { visible } from "../../common/table_format.ts";
import type { ClientContext } from "../connection/client_command.ts";
import { findContent } from "./upload.ts";

interface Restore {
  /** The databases to restore. */
  readonly names: readonly string[];
  readonly replace: boolean;
  /** The ID of the cluster that they come from. Backups from before version 0.7 and plain files have none. */
  readonly origin: string | undefined;
}

/** A database with a shorter history is taken for one that a client created while waiting for the restore. */
const NEW_DATABASE_MS_MAX = 3_600_000;

/**
 * Starts a new index range, so that positions from the original cluster cause a reset. That discards the history
 * of all databases, so a cluster that is in use keeps its range, and the user gets a warning.
 */
export async function leaveUsedIndexes(restore: Restore, context: ClientContext): Promise<void> {
  const { client, output, signal } = context;
  const { replace, origin } = restore;
  if (origin !== undefined && origin === (await client.cluster({ signal })).clusterId) return;
  const names = new Set(restore.names);
  const databases = (await client.databases({ signal })).filter(({ name }) => name !== SETTINGS_DATABASE);
  const warn = (reason: string): void =>
    output.stderr(
      `Warning: this cluster keeps its log indexes, because ${reason}. If these databases come from another cluster, ` +
        "restart their change feed readers from 0, or they may skip changes\n",
    );
  // Other databases come first, because the restore itself reports those that it cannot replace.
  for (const database of databases.sort((a, b) => Number(names.has(a.name)) - Number(names.has(b.name)))) {
    const { name } = database;
    if (replace && names.has(name)) {
      // Files of unknown origin may be the cluster's own, and the history is the way to undo the restore.
      if (origin !== undefined || !hasLongHistory(database) || await isEmpty(name, context)) continue;
      return warn(`${visible(name)} has more than an hour of history`);
    }
    const isInUse = origin === undefined || hasLongHistory(database) || await hasConsumers(name, context);
    if (!isInUse || await isEmpty(name, context)) continue;
    if (!names.has(name)) warn(`it has other databases, such as ${visible(name)}`);
    return;
  }
  await client.beginIndexRange({ signal }).catch((error) => {
    if (isWalraftError(error, "not_found")) warn("a node runs an older version of walraft");
    else if (isWalraftError(error, "forbidden")) warn("changing them requires an admin token");
    else throw error;
  });
}

async function isEmpty(name: string, { client, signal }: ClientContext): Promise<boolean> {
  try {
    return (await findContent(client, name, { signal })).bytes === undefined;
  } catch (error) {
    if (isWalraftError(error)) return false;
    throw error;
  }
}

/** The history of a busy database can be short, but its consumers may still need all of it. */
async function hasConsumers(name: string, { client, signal }: ClientContext): Promise<boolean> {
  try {
    return (await client.database(name).consumers.list({ signal })).length > 0;
  } catch (error) {
    if (isWalraftError(error)) return true;
    throw error;
  }
}

function hasLongHistory({ historyTime }: DatabaseInfo): boolean {
  return historyTime !== undefined && Date.now() - historyTime.getTime() > NEW_DATABASE_MS_MAX;
}
