/** One database as a SQLite file or on standard output: for `backup`, and `.backup` of the shell. */
import { type BackupOptions, type Database, isWalraftError } from "../../client/mod.ts";
import { messageOf } from "../terminal/describe_error.ts";
import { type Output, ReaderGone } from "../terminal/output.ts";
import { writeChunks } from "./file_stream.ts";
import { findLeftover, mustBeWhole } from "./leftovers.ts";
import { checkSqliteHeader, HEADER_BYTES } from "./sqlite_file.ts";

/** Deno lets no program open the last three without all permissions. */
const STANDARD_OUTPUT: ReadonlySet<string> = new Set(["-", "/dev/stdout", "/dev/fd/1", "/proc/self/fd/1"]);

export function isStandardOutput(path: string): boolean {
  return STANDARD_OUTPUT.has(path);
}

/** For messages. */
export function targetName(path: string): string {
  return isStandardOutput(path) ? "standard output" : path;
}

export interface SaveOptions extends BackupOptions {
  /** Overwrite a file that exists. */
  readonly replace: boolean;
}

/** Saves a database and gives its size. Throws an error that names the place, or what the cluster said. */
export async function saveDatabase(
  database: Database,
  path: string,
  { replace, ...options }: SaveOptions,
  output: Output,
  onBytes: (bytes: number) => void = () => {},
): Promise<number> {
  const chunks = checked(database.backup(options), onBytes);
  return await withTarget(path, async () => {
    if (!isStandardOutput(path)) return await writeFile(chunks, await placeOf(path, replace));
    if (output.isTerminal) throw new Error("it is a terminal; send it to a file or a program");
    return await writeToOutput(chunks, output);
  });
}

/** Writes text to standard output or as a file that is there whole or not at all; gives its size. */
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

/** Errors name the place, but for those of the cluster, and ReaderGone, which does so itself. */
async function withTarget(path: string, write: () => Promise<number>): Promise<number> {
  try {
    return await write();
  } catch (cause) {
    throw isWalraftError(cause) || cause instanceof ReaderGone
      ? cause
      : new Error(`Cannot write ${targetName(path)}: ${messageOf(cause)}`, { cause });
  }
}

/** Ends with an error when this is no whole database: what answers at the URL may be something else. */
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
 * Written beside its place and renamed when it is on the disk: under its name there is a whole file or what was there
 * before.
 */
async function writeFile(chunks: AsyncIterable<Uint8Array>, path: string): Promise<number> {
  // Of its own: two backups at the same time must not write into one file.
  const partial = `${path}.${crypto.randomUUID().slice(0, 8)}.partial`;
  try {
    using file = await Deno.open(partial, { write: true, createNew: true, mode: 0o600 });
    const bytes = await writeChunks(file, chunks);
    await file.sync();
    // Who may read the file that it replaces may read this one: the job of another user goes on.
    const replaced = await Deno.stat(path).catch(() => undefined);
    if (typeof replaced?.mode === "number") await Deno.chmod(partial, replaced.mode & 0o666);
    await Deno.rename(partial, path);
    return bytes;
  } catch (error) {
    await Deno.remove(partial).catch(() => {});
    throw error;
  }
}

/** Where the file goes: through links, as other programs write. Throws Error when it must not go there. */
async function placeOf(path: string, replace: boolean): Promise<string> {
  if (!await exists(path)) {
    const leftover = await findLeftover(path);
    if (leftover === undefined) return path;
    throw new Error(
      `${leftover} is left from another file, and SQLite would apply it to this one; remove it`,
    );
  }
  const place = await replacedPlace(path, replace);
  await mustBeWhole(path);
  return place;
}

/** Of what exists at the path. Throws Error for what is no file, such as a device, and for a file that is to be kept. */
async function replacedPlace(path: string, replace: boolean): Promise<string> {
  // Also a link that leads nowhere ends here.
  const { isFile } = await Deno.stat(path);
  if (!isFile) throw new Error("it is not a file; for a pipe use -, which is standard output");
  if (!replace) throw new Error("it exists; --replace overwrites it");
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
