/** The input of `load` and `restore`: a file, a pipe or standard input. */
import { messageOf } from "../../../core/base/thrown.ts";
import { standardStreamOf } from "../../common/special_files.ts";
import type { CommandContext } from "../command.ts";
import { createUnlinkedFile } from "../export/spool.ts";
import { openStream, readChunks, writeChunks } from "./file_stream.ts";
import { FIRST_PAGE_BYTES_MAX } from "../../common/lacks_tables.ts";
import { HEADER_BYTES, isSqliteFile } from "./sqlite_file.ts";

export interface Source {
  /** The name used in messages. */
  readonly name: string;
  /** The file's path. It is undefined for a pipe, which can be read only once. */
  readonly path: string | undefined;
  /** The file's size. It is undefined for a pipe, whose size is not known in advance. */
  readonly bytes: number | undefined;
  /** The first bytes, which identify the format. For a SQLite file, they include the first page. */
  readonly header: Uint8Array;
  /** Streams the content from the start. `onBytes` receives the total read so far. */
  open(onBytes: (bytes: number) => void): ReadableStream<Uint8Array<ArrayBuffer>>;
  /** Throws if the file has been modified since it was opened. */
  checkUnchanged(): Promise<void>;
}

/** Opens a source. Error messages include the source's name. */
export async function openSource(
  path: string,
  { input, signal }: Pick<CommandContext, "input" | "signal">,
): Promise<Source> {
  const isStandard = path === "-" || standardStreamOf(path) === "stdin";
  const name = isStandard ? "standard input" : path;
  try {
    if (isStandard) return await openPipe(name, input.bytes());
    const info = await Deno.stat(path);
    if (info.isFifo) return await openPipe(name, await openFifo(path, signal));
    if (!info.isFile) throw new Error("it is not a file");
    if (info.size === 0) throw new Error("it is empty");
    return await openFile(path, info);
  } catch (cause) {
    throw new Error(`Cannot load ${name}: ${messageOf(cause)}`, { cause });
  }
}

const headerBytesOf = (start: Uint8Array): number =>
  isSqliteFile(start) ? FIRST_PAGE_BYTES_MAX : HEADER_BYTES;

async function openFile(path: string, first: Deno.FileInfo): Promise<Source> {
  using file = await Deno.open(path);
  const header = new Uint8Array(FIRST_PAGE_BYTES_MAX);
  const read = await file.read(header) ?? 0;
  return {
    name: path,
    path,
    bytes: first.size,
    header: header.subarray(0, Math.min(read, headerBytesOf(header))),
    open: (onBytes) => openStream(path, onBytes),
    checkUnchanged: async () => {
      const now = await Deno.stat(path);
      const isSame = now.ino === first.ino && now.dev === first.dev && now.size === first.size &&
        now.mtime?.getTime() === first.mtime?.getTime();
      if (!isSame) throw new Error(`Cannot load ${path}: it was modified while it was being read`);
    },
  };
}

/**
 * Opening a FIFO blocks until a writer connects, and reading blocks until data arrives. Ctrl-C must interrupt
 * both.
 */
async function openFifo(path: string, signal: AbortSignal): Promise<ReadableStream<Uint8Array<ArrayBuffer>>> {
  const interrupted = Promise.withResolvers<never>();
  const stop = () => interrupted.reject(new Error("interrupted"));
  signal.addEventListener("abort", stop);
  try {
    const file = await Promise.race([Deno.open(path), interrupted.promise]);
    return file.readable.pipeThrough(new TransformStream(), { signal });
  } finally {
    signal.removeEventListener("abort", stop);
  }
}

async function openPipe(name: string, pipe: ReadableStream<Uint8Array<ArrayBuffer>>): Promise<Source> {
  const reader = pipe.getReader();
  const first: Uint8Array<ArrayBuffer>[] = [];
  const header = new Uint8Array(FIRST_PAGE_BYTES_MAX);
  let length = 0;
  while (length < headerBytesOf(header)) {
    const { done, value } = await reader.read();
    if (done) break;
    first.push(value);
    header.set(value.subarray(0, header.length - length), length);
    length += value.length;
  }
  if (length === 0) throw new Error("it is empty");
  async function* chunks(onBytes: (bytes: number) => void) {
    let total = 0;
    for (let chunk = first.shift(); chunk !== undefined;) {
      onBytes(total += chunk.length);
      yield chunk;
      chunk = first.shift() ?? (await reader.read()).value;
    }
  }
  return {
    name,
    path: undefined,
    bytes: undefined,
    header: header.subarray(0, Math.min(length, headerBytesOf(header))),
    open: (onBytes) => ReadableStream.from(chunks(onBytes)),
    checkUnchanged: () => Promise.resolve(),
  };
}

/** Returns a source that can be read repeatedly. A pipe is copied to a temporary file. */
export async function rereadable(source: Source): Promise<Source & Disposable> {
  if (source.path !== undefined) return { ...source, [Symbol.dispose]() {} };
  const copy = await spool(source);
  return {
    ...source,
    bytes: (await copy.stat()).size,
    open: (onBytes) => ReadableStream.from(readChunks(copy, onBytes)),
    [Symbol.dispose]: () => copy.close(),
  };
}

/** Copies a pipe to a temporary file, so that it can be read repeatedly. */
export async function spool(source: Source): Promise<Deno.FsFile> {
  let file: Deno.FsFile | undefined;
  try {
    file = createUnlinkedFile();
    await writeChunks(file, source.open(() => {}));
    return file;
  } catch (cause) {
    file?.close();
    throw new Error(`Cannot copy ${source.name} to a temporary file: ${messageOf(cause)}`, { cause });
  }
}
