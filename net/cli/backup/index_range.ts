/** Decides whether `restore --all` moves the cluster to unused log indexes. See `core/base/history/index_range.ts`. */
import { SETTINGS_DATABASE } from "../../../core/base/settings.ts";
import { isWalraftError } from "../../client/mod.ts";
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

/**
 * Starts a new index range, so that positions from the original cluster cause a reset. That discards the history
 * of all databases, so a cluster that needs its history keeps its range, and the user gets a warning. Call it once
 * the first database has passed its checks.
 */
export async function leaveUsedIndexes(restore: Restore, context: ClientContext): Promise<void> {
  const { client, output, signal } = context;
  const cluster = await client.cluster({ signal }).catch((error) => {
    if (!isWalraftError(error, "forbidden")) throw error;
  });
  if (restore.origin !== undefined && restore.origin === cluster?.clusterId) return;
  const replaced = new Set(restore.replace ? restore.names : []);
  const warn = (reason: string): void =>
    output.stderr(
      `Warning: this cluster keeps its log indexes, because ${reason}. If these databases come from another cluster, ` +
        "restart the change feed readers that store no history ID from 0, or they may skip changes\n",
    );
  for (const { name, pages } of await client.databases({ signal })) {
    // A database of one page has never had a table.
    if (name === SETTINGS_DATABASE || pages <= 1) continue;
    const losesNothing = cluster?.retainMs === 0 && (replaced.has(name) || await isEmpty(name, context)) &&
      !await hasConsumers(name, context);
    if (!losesNothing) return warn(`new ones would discard the history of ${visible(name)}`);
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

/** Consumers need the history even without `--retain`. */
async function hasConsumers(name: string, { client, signal }: ClientContext): Promise<boolean> {
  try {
    return (await client.database(name).consumers.list({ signal })).length > 0;
  } catch (error) {
    if (isWalraftError(error)) return true;
    throw error;
  }
}
