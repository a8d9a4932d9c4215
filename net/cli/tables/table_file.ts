/** Makes a file or pipe readable more than once. */
import { messageOf } from "../../../core/base/thrown.ts";
import type { FileSource } from "../../client/tabular/tabular_types.ts";
import { openStream, readChunks, writeChunks } from "../backup/file_stream.ts";
import type { Source } from "../backup/source.ts";
import { createUnlinkedFile } from "./spool.ts";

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

async function spool(source: Source): Promise<Deno.FsFile> {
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
