/** A file or pipe that can be read twice. */
import type { FileSource } from "../../client/tabular/tabular_types.ts";
import { openStream, readChunks, writeChunks } from "../backup/file_stream.ts";
import type { Source } from "../backup/source.ts";
import { messageOf } from "../terminal/describe_error.ts";

/** Runs `use` with the file; what came through a pipe lies on the disk meanwhile, and goes whatever happens. */
export async function withTableFile<T>(source: Source, use: (file: FileSource) => Promise<T>): Promise<T> {
  const { name, path, bytes } = source;
  if (path !== undefined) {
    return await use({ name, bytes, open: () => openStream(path) });
  }
  using file = await spool(source);
  const size = (await file.stat()).size;
  return await use({ name, bytes: size, open: () => ReadableStream.from(readChunks(file)) });
}

/** A file without a name: the system removes it when this program ends, even when it is killed. */
async function spool(source: Source): Promise<Deno.FsFile> {
  // For nobody else to read: mode 0600.
  const path = await Deno.makeTempFile({ prefix: "walraft-load-" });
  try {
    const file = await Deno.open(path, { read: true, write: true });
    await Deno.remove(path);
    await writeChunks(file, source.open(() => {}));
    return file;
  } catch (cause) {
    await Deno.remove(path).catch(() => {});
    throw new Error(`Cannot keep ${source.name} in a temporary file: ${messageOf(cause)}`, { cause });
  }
}
