import { withCaseSuffix } from "../../../core/base/names/case_suffix.ts";
import type { Milliseconds } from "../../../core/base/ids.ts";
import { DATABASE_NAME_PATTERN } from "../../../core/base/limits.ts";
import type { Clock } from "../../../core/base/ports.ts";

/**
 * How long a directory listing is cached. Rereading the listing for every request would be too slow. The
 * cache must still expire, because another leader may recreate a directory with different capitalization.
 */
const LISTING_MS_MAX = 5_000;

/**
 * Maps database names to the top-level directories of an archive. A directory is normally named after its
 * database. On a case-insensitive file system, `Shop` and `shop` would share a directory. The database that
 * is archived second therefore gets a suffix on its directory name.
 */
export class DatabaseDirectories {
  readonly #root: string;
  readonly #clock: Pick<Clock, "wallMs">;
  #listing: { readonly names: Set<string>; readonly readMs: Milliseconds } | undefined;

  constructor(root: string, clock: Pick<Clock, "wallMs">) {
    this.#root = root;
    this.#clock = clock;
  }

  /**
   * Returns the directory for the database's files. The directory may not exist if the database has no files
   * yet.
   */
  async find(name: string): Promise<string> {
    const isPlain = !DATABASE_NAME_PATTERN.test(name) || await this.#hasExactly(name);
    return isPlain ? name : withCaseSuffix(name);
  }

  /**
   * Returns the directory to write to. Two databases whose names differ only in case may call this
   * concurrently. The first successful `mkdir` gets the directory without a suffix.
   */
  async claim(name: string): Promise<string> {
    const found = await this.find(name);
    if (found === name || await this.#exists(found)) return found;
    try {
      await Deno.mkdir(`${this.#root}/${name}`, { mode: 0o700 });
    } catch (error) {
      if (!(error instanceof Deno.errors.AlreadyExists)) throw error;
      return await this.find(name);
    }
    this.#listing?.names.add(name);
    return name;
  }

  /** Call this after removing a top-level directory. */
  removed(directory: string): void {
    this.#listing?.names.delete(directory);
  }

  async #hasExactly(name: string): Promise<boolean> {
    if (!await this.#exists(name)) return false;
    const other = name === name.toLowerCase() ? name.toUpperCase() : name.toLowerCase();
    // If the same name in a different case does not exist, the file system is case-sensitive, so the match
    // above was exact. This shortcut avoids listing a directory that may have 100,000 entries.
    if (other === name || !await this.#exists(other)) return true;
    const readMs = this.#clock.wallMs();
    const known = this.#listing;
    if (known?.names.has(name) && Math.abs(readMs - known.readMs) < LISTING_MS_MAX) return true;
    // If this database has a directory with a suffix, the directory without the suffix belongs to another
    // database.
    if (await this.#exists(withCaseSuffix(name))) return false;
    const names = new Set(await Array.fromAsync(Deno.readDir(this.#root), (entry) => entry.name));
    this.#listing = { names, readMs };
    return names.has(name);
  }

  async #exists(entry: string): Promise<boolean> {
    try {
      await Deno.lstat(`${this.#root}/${entry}`);
      return true;
    } catch (error) {
      if (error instanceof Deno.errors.NotFound) return false;
      throw error;
    }
  }
}
