/** Finds the release whose behavior an archived database had. See `restored_release.ts`. */
import { DatabaseSync } from "node:sqlite";
import { readOwner } from "../../../../core/archive/owners.ts";
import { NoState } from "../../../../core/archive/restore_state.ts";
import { SETTINGS_DATABASE } from "../../../../core/base/settings.ts";
import {
  compatibilityOf,
  type DatabaseCompatibility,
  type KeptRelease,
} from "../../../../core/base/tables/compatibility_table.ts";
import type { ClientContext } from "../../connection/client_command.ts";
import { initialRelease, releaseIn, restoreRelease } from "../restored_release.ts";
import type { ArchiveSource } from "./archive_source.ts";

/** Returns a function that gives each database's release. A Litestream archive records none. */
export async function archivedReleases(
  source: ArchiveSource,
): Promise<(name: string) => KeptRelease | undefined> {
  const owner = await readOwner(source.store);
  const settings = owner && await settingsIn(source);
  return (name) => settings && (releaseIn(settings, name) ?? initialRelease(owner!.clusterId));
}

/** Returns undefined if the settings were lost to corruption. */
async function settingsIn(source: ArchiveSource): Promise<readonly DatabaseCompatibility[] | undefined> {
  try {
    using fetched = await source.fetch(SETTINGS_DATABASE, undefined);
    using file = new DatabaseSync(fetched.path);
    const hasTable =
      file.prepare("SELECT 1 FROM sqlite_schema WHERE name = 'compatibility_2'").get() !== undefined;
    return hasTable ? compatibilityOf(file.prepare("SELECT * FROM compatibility_2").all()) : [];
  } catch (error) {
    if (!(error instanceof NoState)) throw error;
    return error.reason === "lost" ? undefined : [];
  }
}

/** Runs `restoreRelease` for the databases that were restored after a log index, including in an interrupted run. */
export async function restoreReleases(
  source: ArchiveSource,
  sinceIndex: number,
  context: ClientContext,
): Promise<void> {
  const archived = new Set(source.directories);
  let releases: ReturnType<typeof archivedReleases> | undefined;
  for (const { name, uploadedIndex = 0 } of await context.client.databases({ signal: context.signal })) {
    if (uploadedIndex <= sinceIndex || !archived.has(name)) continue;
    await restoreRelease(name, async () => (await (releases ??= archivedReleases(source)))(name), context);
  }
}
