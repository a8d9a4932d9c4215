/** Reads an archive for the CLI: lists its databases and downloads them to local files. */
import { basename, dirname, resolve } from "node:path";
import { DatabaseSync } from "node:sqlite";
import { fileURLToPath } from "node:url";
import { unpackSteps } from "../../../../core/archive/files/unpack_file.ts";
import type { LtxHeader } from "../../../../core/archive/ltx/header.ts";
import type { ObjectStore } from "../../../../core/archive/object_store.ts";
import { firstFileBelow } from "../../../../core/archive/owners.ts";
import { restoreDatabase, type RestoredDatabase } from "../../../../core/archive/restore_database.ts";
import { StoredFiles } from "../../../../core/archive/restore_files.ts";
import { StateSearch } from "../../../../core/archive/restore_state.ts";
import { DATABASE_NAME_PATTERN } from "../../../../core/base/limits.ts";
import type { AsOf } from "../../../../core/service/sql.ts";
import { DenoDisk } from "../../../../core/host/deno_disk.ts";
import { SystemClock } from "../../../../core/host/system_clock.ts";
import { SystemRandom } from "../../../../core/host/system_random.ts";
import { createTempDirectory } from "../../../../core/host/temp_directory.ts";
import type { ArchiveEncryption } from "../../../common/object_stores/archive_encryption.ts";
import { openStore } from "../../../common/object_stores/open_store.ts";
import type { CommandContext } from "../../command.ts";

/** The tables that Litestream adds to a database for its own use. */
const LITESTREAM_TABLES = ["_litestream_seq", "_litestream_lock"];
/**
 * Matches the level directories inside one database's directory. They are named `000N` in S3 and `ltx` on
 * disk.
 */
const LEVEL_DIRECTORY = /^(000\d|ltx)$/;
/** Unpacking yields to the event loop after this long, so that other transfers and Ctrl-C are not blocked. */
const TURN_MS = 20;

type Context = Pick<CommandContext, "environment" | "readFile" | "signal">;

interface StoreAccess {
  readonly allowsInstanceRole?: boolean;
  readonly encryption?: ArchiveEncryption | undefined;
}

/** A downloaded database. Disposing of it deletes the file. */
export interface FetchedDatabase extends RestoredDatabase, Disposable {
  readonly path: string;
}

export class ArchiveSource implements Disposable {
  readonly store: ObjectStore;
  /**
   * The store's top-level directories. Each normally holds a database; `explainDirectory` describes the
   * exceptions.
   */
  readonly directories: readonly string[];
  /** Whether the URL names a single database. If so, `store` is the database's parent directory. */
  readonly isSingleDatabase: boolean;
  readonly #signal: AbortSignal;
  readonly #directory = createTempDirectory("walraft-restore-");
  readonly #disk = new DenoDisk(this.#directory);
  #fileCount = 0;

  constructor(
    store: ObjectStore,
    directories: readonly string[],
    isSingleDatabase: boolean,
    signal: AbortSignal,
  ) {
    this.store = store;
    this.directories = directories;
    this.isSingleDatabase = isSingleDatabase;
    this.#signal = signal;
  }

  /** @param url the URL of an archive, or of one database in it */
  static async open(url: string, context: Context, access: StoreAccess = {}): Promise<ArchiveSource> {
    const store = storeAt(url, context, access);
    const directories = await Array.fromAsync(store.listDirectories(""));
    if (!await isOneDatabase(store, directories)) {
      return new ArchiveSource(store, directories, false, context.signal);
    }
    const [above, directory] = splitUrl(url);
    return new ArchiveSource(storeAt(above, context, access), [directory], true, context.signal);
  }

  /**
   * Checks that the archive has the requested state, without downloading it. If the state is missing, throws
   * the same error as `fetch`.
   */
  async checkHasState(database: string, asOf: AsOf | undefined): Promise<void> {
    await new StateSearch(new StoredFiles(this.store, database), undefined).find(asOf, Date.now());
  }

  /** @param onBytes receives the size of each downloaded chunk */
  async fetch(
    database: string,
    asOf: AsOf | undefined,
    onBytes: (count: number) => void = () => {},
  ): Promise<FetchedDatabase> {
    const into = `${++this.#fileCount}.db`;
    const unpack = (files: { ltx: string; into: string }) => this.#unpack(files.ltx, files.into);
    const deps = { store: this.store, disk: this.#disk, unpack };
    const restored = await restoreDatabase(deps, {
      nowMs: Date.now(),
      database,
      asOf,
      into,
      onBytes: (count) => {
        this.#signal.throwIfAborted();
        onBytes(count);
      },
    });
    const path = `${this.#directory}/${into}`;
    dropLitestreamTables(path);
    return { ...restored, path, [Symbol.dispose]: () => this.#disk.remove(into) };
  }

  /**
   * Explains why a directory contains no restorable database. Returns undefined for a directory without
   * files, which does not count as part of the archive.
   */
  async explainDirectory(directory: string): Promise<string | undefined> {
    const place = `${this.store.name}/${directory}`;
    const inner = await Array.fromAsync(this.store.listDirectories(`${directory}/`));
    if (inner.includes("generations")) {
      return "it is in Litestream 0.3 format; restore it with Litestream, then load the file";
    }
    if (await firstFileBelow(this.store, directory) === undefined) return undefined;
    if (!inner.some((name) => LEVEL_DIRECTORY.test(name))) {
      return `its databases are in subdirectories; restore them with --all ${place}`;
    }
    return DATABASE_NAME_PATTERN.test(directory)
      ? "the archive has no complete copy of it"
      : `this is not a valid database name; restore it under another name: walraft restore NAME "${place}"`;
  }

  [Symbol.dispose](): void {
    Deno.removeSync(this.#directory, { recursive: true });
  }

  async #unpack(ltx: string, into: string): Promise<LtxHeader> {
    const steps = unpackSteps(this.#disk, ltx, into);
    for (let turnEndMs = performance.now() + TURN_MS;;) {
      const step = this.#signal.aborted ? steps.throw(this.#signal.reason) : steps.next();
      if (step.done === true) return step.value;
      if (performance.now() < turnEndMs) continue;
      await new Promise((resolve) => setTimeout(resolve));
      turnEndMs = performance.now() + TURN_MS;
    }
  }
}

function storeAt(
  url: string,
  { environment, readFile, signal }: Context,
  { allowsInstanceRole = false, encryption }: StoreAccess,
): ObjectStore {
  const deps = { clock: new SystemClock(), random: new SystemRandom(), signal, encryption };
  return openStore(url, deps, { variable: (name) => environment[name], readFile, allowsInstanceRole });
}

/**
 * Whether the store holds a single database rather than a whole archive. A directory named `0001` could be
 * either a compaction level or a database, so this function checks the full path of a file inside it.
 */
async function isOneDatabase(store: ObjectStore, directories: readonly string[]): Promise<boolean> {
  const level = directories.find((name) => LEVEL_DIRECTORY.test(name));
  const file = level === undefined ? undefined : await firstFileBelow(store, level);
  return /^(000\d|ltx\/\d)\/[^/]+$/.test(file ?? "");
}

/** Splits a URL into its parent and its last segment. */
function splitUrl(url: string): readonly [string, string] {
  if (!/^s3:/i.test(url)) {
    const path = resolve(/^file:/i.test(url) ? fileURLToPath(url) : url);
    return [dirname(path), basename(path)];
  }
  const [, above, directory] = /^(s3:\/\/.+)\/([^/]+)\/*$/i.exec(url) ?? [];
  if (above !== undefined && directory !== undefined) return [above, directory];
  throw new Error(
    `Cannot restore from ${url}: its files are at the root of the bucket; move them under a prefix`,
  );
}

function dropLitestreamTables(path: string): void {
  using database = new DatabaseSync(path);
  database.exec("PRAGMA synchronous = OFF");
  for (const table of LITESTREAM_TABLES) database.exec(`DROP TABLE IF EXISTS ${table}`);
}
