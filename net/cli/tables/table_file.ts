/** Makes a file or pipe readable more than once. */
import type { FileSource } from "../../client/tabular/tabular_types.ts";
import { openStream, readChunks, writeChunks } from "../backup/file_stream.ts";
import type { Source } from "../backup/source.ts";
import { messageOf } from "../terminal/describe_error.ts";

/** Calls `use` with the file. Piped input is spooled to a temporary file, which is always removed. */
export async function withTableFile<T>(source: Source, use: (file: FileSource) => Promise<T>): Promise<T> {
  const { name, path, bytes } = source;
  if (path !== undefined) {
    return await use({ name, bytes, open: () => openStream(path) });
  }
  using file = await spool(source);
  const size = (await file.stat()).size;
  return await use({ name, bytes: size, open: () => ReadableStream.from(readChunks(file)) });
}

/** Copies the input to an unlinked file, which the system frees even if this process is killed. */
async function spool(source: Source): Promise<Deno.FsFile> {
  // The file is created with mode 0600, so other users cannot read it.
  const path = await Deno.makeTempFile({ prefix: "walraft-load-" });
  try {
    const file = await Deno.open(path, { read: true, write: true });
    await Deno.remove(path);
    await writeChunks(file, source.open(() => {}));
    return file;
  } catch (cause) {
    await Deno.remove(path).catch(() => {});
    throw new Error(`Cannot copy ${source.name} to a temporary file: ${messageOf(cause)}`, { cause });
  }
}
