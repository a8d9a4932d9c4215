/** Saves one database to a file or to standard output, for `backup` and the shell's `.backup`. */
import { dirname } from "node:path";
import { messageOf } from "../../../core/base/thrown.ts";
import { type BackupOptions, isWalraftError } from "../../client/mod.ts";
import { standardStreamOf } from "../../common/special_files.ts";
import { type Output, ReaderGone } from "../terminal/output.ts";
import { writeChunks } from "./file_stream.ts";
import { checkNoLeftovers, findLeftover } from "./leftovers.ts";
import { type LocalPlace, prepareLocalFile } from "./local_file.ts";
import { checkSqliteHeader, HEADER_BYTES } from "./sqlite_file.ts";

export function isStandardOutput(path: string): boolean {
  return path === "-" || standardStreamOf(path) === "stdout";
}

/** Returns the name of the destination for messages. */
export function targetName(path: string): string {
  return isStandardOutput(path) ? "standard output" : path;
}

interface SaveOptions extends BackupOptions {
  /** Whether to overwrite an existing file. */
  readonly replace: boolean;
  /** Set if the file takes the place of a mounted database. */
  readonly local?: LocalPlace | undefined;
}

/**
 * Saves a database and returns its size. Errors from the cluster are rethrown unchanged; other errors name
 * the destination.
 */
export async function saveDatabase(
  database: { backup(options: BackupOptions): AsyncIterable<Uint8Array> },
  path: string,
  { replace, local, ...options }: SaveOptions,
  output: Output,
  onBytes: (bytes: number) => void = () => {},
): Promise<number> {
  const chunks = checked(database.backup(options), onBytes);
  return await withTarget(path, async () => {
    if (!isStandardOutput(path)) {
      if (local?.record !== undefined) await requireNoLeftover(path);
      const place = local?.record === undefined ? await placeOf(path, replace) : await Deno.realPath(path);
      return await writeFile(
        chunks,
        place,
        local && ((partial) => prepareLocalFile(partial, place, local, output)),
      );
    }
    if (output.isTerminal) throw new Error("it is a terminal; redirect it to a file or a pipe");
    return await writeToOutput(chunks, output);
  });
}

/** Writes text to standard output, or atomically to a file. Returns the size. */
export function saveText(
  path: string,
  chunks: AsyncIterable<string>,
  replace: boolean,
  output: Output,
): Promise<number> {
  return withTarget(path, async () => {
    if (isStandardOutput(path)) {
      let bytes = 0;
      for await (const text of chunks) {
        bytes += text.length;
        if (output.isTerminal) output.stdout(text);
        else await output.stdoutBytes(encoder.encode(text));
      }
      return bytes;
    }
    return await writeFile(encodeAll(chunks), await exists(path) ? await replacedPlace(path, replace) : path);
  });
}

const encoder = new TextEncoder();

async function* encodeAll(chunks: AsyncIterable<string>): AsyncGenerator<Uint8Array> {
  for await (const text of chunks) yield encoder.encode(text);
}

/** Adds the destination to error messages. Cluster errors and ReaderGone are rethrown unchanged. */
async function withTarget(path: string, write: () => Promise<number>): Promise<number> {
  try {
    return await write();
  } catch (cause) {
    throw isWalraftError(cause) || cause instanceof ReaderGone
      ? cause
      : new Error(`Cannot write ${targetName(path)}: ${messageOf(cause)}`, { cause });
  }
}

/**
 * Passes the chunks through unchanged. Throws at the end if they do not form a complete database, for example
 * because the server is not a walraft node.
 */
async function* checked(
  chunks: AsyncIterable<Uint8Array>,
  onBytes: (bytes: number) => void,
): AsyncGenerator<Uint8Array, void> {
  const header = new Uint8Array(HEADER_BYTES);
  let bytes = 0;
  for await (const chunk of chunks) {
    if (bytes < HEADER_BYTES) header.set(chunk.subarray(0, HEADER_BYTES - bytes), bytes);
    onBytes(bytes += chunk.length);
    yield chunk;
  }
  checkSqliteHeader(header.subarray(0, bytes), bytes);
}

async function writeToOutput(chunks: AsyncIterable<Uint8Array>, output: Output): Promise<number> {
  let bytes = 0;
  for await (const chunk of chunks) {
    await output.stdoutBytes(chunk);
    bytes += chunk.length;
  }
  return bytes;
}

/**
 * Writes a file atomically: it writes a temporary file, syncs it and renames it. The path always holds either
 * the complete new content or the previous content.
 * @param prepare receives the complete temporary file
 */
async function writeFile(
  chunks: AsyncIterable<Uint8Array>,
  path: string,
  prepare?: (partial: string) => Promise<void>,
): Promise<number> {
  // The name is unique so that concurrent backups do not write to the same file.
  const partial = `${path}.${crypto.randomUUID().slice(0, 8)}.partial`;
  try {
    using file = await Deno.open(partial, { write: true, createNew: true, mode: 0o600 });
    const bytes = await writeChunks(file, chunks);
    await file.sync();
    await prepare?.(partial);
    // Keep the replaced file's permissions, so that other users' jobs can still read the backup.
    const replaced = await Deno.stat(path).catch(() => undefined);
    if (typeof replaced?.mode === "number") await Deno.chmod(partial, replaced.mode & 0o666);
    await Deno.rename(partial, path);
    await syncDirectory(dirname(path));
    return bytes;
  } catch (error) {
    await Deno.remove(partial).catch(() => {});
    throw error;
  }
}

/** Makes a rename durable. Some file systems cannot sync a directory, and a write-only one cannot be opened. */
async function syncDirectory(path: string): Promise<void> {
  try {
    using directory = await Deno.open(path);
    await directory.sync();
  } catch (error) {
    if (/^(?:EIO|ENOSPC|EDQUOT)$/.test(Object(error).code)) throw error;
  }
}

/** Resolves the destination, following symlinks. Throws if it is not safe to write there. */
async function placeOf(path: string, replace: boolean): Promise<string> {
  if (!await exists(path)) {
    await requireNoLeftover(path);
    return path;
  }
  const place = await replacedPlace(path, replace);
  await checkNoLeftovers(path);
  return place;
}

async function requireNoLeftover(path: string): Promise<void> {
  const leftover = await findLeftover(path);
  if (leftover === undefined) return;
  throw new Error(
    `${leftover} is left over from another database, and SQLite would apply it to this one; remove it`,
  );
}

/** Resolves an existing path. Throws if it is not a regular file, or if `replace` is false. */
async function replacedPlace(path: string, replace: boolean): Promise<string> {
  // This also throws for a dangling symlink.
  const { isFile } = await Deno.stat(path);
  if (!isFile) throw new Error("it is not a file; use - to write to standard output");
  if (!replace) throw new Error("it already exists; use --replace to overwrite it");
  return await Deno.realPath(path);
}

async function exists(path: string): Promise<boolean> {
  try {
    await Deno.lstat(path);
    return true;
  } catch (error) {
    if (error instanceof Deno.errors.NotFound) return false;
    throw error;
  }
}
