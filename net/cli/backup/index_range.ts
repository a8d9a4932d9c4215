/** Decides whether `restore --all` moves the cluster to unused log indexes. See `core/base/history/index_range.ts`. */
import { SETTINGS_DATABASE } from "../../../core/base/settings.ts";
import { type DatabaseInfo, isWalraftError } from "../../client/mod.ts";
import { visible } from "../../common/visible_text.ts";
import type { ClientContext } from "../connection/client_command.ts";
import { openStream } from "./file_stream.ts";
import { once } from "./once.ts";
import { findContent } from "./upload.ts";

interface Restore {
  /** Whether the source has a database to restore under this name. */
  readonly includes: (name: string) => boolean | Promise<boolean>;
  readonly replace: boolean;
  /** The ID of the source's cluster. Backups from before version 0.7 and plain files have none. */
  readonly origin: string | undefined;
  readonly timeoutMs: number;
  /** Runs immediately before the range changes. */
  readonly onChange?: () => Promise<void> | undefined;
}

/**
 * Starts a new index range, so that positions from the original cluster cause a reset. That discards the history of
 * all databases. The range therefore stays, with a warning, if the restore leaves out a database that needs its history.
 */
export class RangeChange {
  readonly #restore: Restore;
  readonly #context: ClientContext;
  /** Resolves once the node has accepted any file. */
  #checked: Promise<void> | undefined;

  constructor(restore: Restore, context: ClientContext) {
    this.#restore = restore;
    this.#context = context;
  }

  /** Decides once, and changes nothing. */
  readonly isPlanned: () => Promise<boolean> = once(async () => {
    const { client, signal } = this.#context;
    const { includes, replace, origin } = this.#restore;
    const cluster = await client.cluster({ signal }).catch((error) => {
      if (!isWalraftError(error, "forbidden")) throw error;
    });
    if (origin !== undefined && origin === cluster?.clusterId) return false;
    for (const database of await client.databases({ signal })) {
      const { name } = database;
      if (name === SETTINGS_DATABASE) continue;
      // An upload ends a database's history in any case. Its kept copy or the archive can undo the restore.
      if (await includes(name) && (replace || await isEmpty(name, this.#context))) continue;
      // Positions that skip changes are worse than losing the default history.
      const isRetained = cluster?.retainMs !== 0 && !cluster?.retainIsDefault &&
        await hasEarlierTables(database, this.#context);
      if (!isRetained && !await hasConsumers(name, this.#context)) continue;
      this.#warn(`new ones would discard the history of ${visible(name)}`);
      return false;
    }
    return true;
  });

  /** Call before each upload. The range changes once, after a file has passed the node's checks. */
  async before(name: string, path: string): Promise<void> {
    if (!await this.isPlanned()) return;
    const check = (): Promise<void> => this.#check(name, path);
    await (this.#checked = this.#checked?.catch(check) ?? check());
    await this.#begin();
  }

  async #check(name: string, path: string): Promise<void> {
    const { client, signal } = this.#context;
    const options = { dryRun: true, timeoutMs: this.#restore.timeoutMs, signal };
    await client.database(name).restore(() => openStream(path), options);
  }

  readonly #begin: () => Promise<void> = once(async () => {
    const { client, signal } = this.#context;
    await this.#restore.onChange?.();
    await client.beginIndexRange({ signal }).catch((error) => {
      if (!isWalraftError(error, "forbidden")) throw error;
      this.#warn("changing them requires an admin token");
    });
  });

  #warn(reason: string): void {
    this.#context.output.stderr(
      `Warning: this cluster keeps its log indexes, because ${reason}. If these databases come from another cluster, ` +
        "restart the change feed readers that store no history ID from 0, or they may skip changes\n",
    );
  }
}

/** Whether the database may have had a table before its latest change. Otherwise, every earlier state is empty. */
async function hasEarlierTables(
  { name, id, index, uploadedIndex, undone }: DatabaseInfo,
  { client, signal }: ClientContext,
): Promise<boolean> {
  // A rollback leaves the history of one name in the database of another.
  if (uploadedIndex !== undefined || undone === true) return true;
  if (index <= id) return false;
  try {
    const { rows } = await client.database(name).query("PRAGMA schema_version", [], {
      asOf: index - 1,
      signal,
    });
    return rows[0]?.schema_version !== 0;
  } catch (error) {
    if (isWalraftError(error)) return true;
    throw error;
  }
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
