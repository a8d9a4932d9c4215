/** Finds the release that an archived database had. See `restored_release.ts`. */
import { DatabaseSync } from "node:sqlite";
import { readOwner } from "../../../../core/archive/owners.ts";
import { NoState } from "../../../../core/archive/restore_state.ts";
import { SETTINGS_DATABASE } from "../../../../core/base/settings.ts";
import { messageOf } from "../../../../core/base/thrown.ts";
import type { ClientContext } from "../../connection/client_command.ts";
import { type Recorded, recordedRelease, restoreRelease, type SelectSettings } from "../restored_release.ts";
import type { ArchiveSource } from "./archive_source.ts";

/** Fetches the archived settings on first use. */
export class ArchivedReleases implements Disposable {
  readonly #source: ArchiveSource;
  readonly #opened = new DisposableStack();
  #owner: ReturnType<typeof readOwner> | undefined;
  #select: Promise<SelectSettings | undefined> | undefined;

  constructor(source: ArchiveSource) {
    this.#source = source;
  }

  /**
   * Returns undefined for a Litestream archive, or if the settings were lost to corruption.
   * @param timeMs the time of the restored state
   */
  async of(name: string, timeMs: number): Promise<Recorded | undefined> {
    const owner = await (this.#owner ??= readOwner(this.#source.store));
    const select = owner && await (this.#select ??= this.#openSettings());
    return select && await recordedRelease(name, timeMs, owner!.clusterId, select);
  }

  async #openSettings(): Promise<SelectSettings | undefined> {
    try {
      const fetched = this.#opened.use(await this.#source.fetch(SETTINGS_DATABASE, undefined));
      const file = this.#opened.use(new DatabaseSync(fetched.path));
      return (sql, params) =>
        Promise.try(() => file.prepare(sql).all(...params)).catch((error) => {
          if (!/no such (?:table|column)/.test(messageOf(error))) throw error;
          return [];
        });
    } catch (error) {
      if (!(error instanceof NoState)) throw error;
      return error.reason === "lost" ? undefined : () => Promise.resolve([]);
    }
  }

  [Symbol.dispose](): void {
    this.#opened.dispose();
  }
}

/**
 * Runs `restoreRelease` for the databases that were restored after a log index, including in an interrupted run.
 * @param asOfMs the time to which they were restored, if it is not the latest
 */
export async function restoreReleases(
  source: ArchiveSource,
  sinceIndex: number,
  asOfMs: number | undefined,
  context: ClientContext,
): Promise<void> {
  const archived = new Set(source.directories);
  using releases = new ArchivedReleases(source);
  for (const { name, uploadedIndex = 0 } of await context.client.databases({ signal: context.signal })) {
    if (uploadedIndex <= sinceIndex || !archived.has(name)) continue;
    await restoreRelease(name, () => releases.of(name, asOfMs ?? Infinity), context);
  }
}
