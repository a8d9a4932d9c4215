/** Decides whether `restore --all` moves the cluster to unused log indexes. See `core/base/index_range.ts`. */
import { SETTINGS_DATABASE } from "../../../core/base/settings.ts";
import { type DatabaseInfo, isWalraftError } from "../../client/mod.ts";
import { visible } from "../../common/table_format.ts";
import type { ClientContext } from "../connection/client_command.ts";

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
  const inUse = (await client.databases({ signal })).filter((database) =>
    database.name !== SETTINGS_DATABASE && !(replace && names.has(database.name)) &&
    (origin === undefined ? database.pages > 1 : hasLongHistory(database))
  );
  const warn = (reason: string): void =>
    output.stderr(
      `Warning: this cluster keeps its log indexes, because ${reason}. If these databases come from another cluster, ` +
        "restart their change feed readers from 0, or they may skip changes\n",
    );
  if (inUse.length > 0) {
    // The restore itself reports the databases that it cannot replace.
    const other = inUse.find(({ name }) => !names.has(name));
    return other && warn(`it has other databases, such as ${visible(other.name)}`);
  }
  await client.beginIndexRange({ signal }).catch((error) => {
    if (isWalraftError(error, "not_found")) warn("a node runs an older version of walraft");
    else if (isWalraftError(error, "forbidden")) warn("changing them requires an admin token");
    else throw error;
  });
}

function hasLongHistory({ historyTime }: DatabaseInfo): boolean {
  return historyTime !== undefined && Date.now() - historyTime.getTime() > NEW_DATABASE_MS_MAX;
}
