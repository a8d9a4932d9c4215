/** Reads and writes files in chunks. */
const CHUNK_BYTES = 256 * 1024;

/** Streams a file, which is opened on the first read. `onBytes` receives the total read so far. */
export function openStream(
  path: string,
  onBytes: (bytes: number) => void = () => {},
): ReadableStream<Uint8Array<ArrayBuffer>> {
  return ReadableStream.from((async function* () {
    using file = await Deno.open(path);
    yield* readChunks(file, onBytes);
  })());
}

/** Reads an open file from the start. Only one read of the file may be in progress at a time. */
export async function* readChunks(
  file: Deno.FsFile,
  onBytes: (bytes: number) => void = () => {},
): AsyncGenerator<Uint8Array<ArrayBuffer>> {
  // A FIFO cannot seek.
  if ((await file.stat()).isFile) await file.seek(0, Deno.SeekMode.Start);
  for (let total = 0;;) {
    const buffer = new Uint8Array(CHUNK_BYTES);
    const bytes = await file.read(buffer);
    if (bytes === null) return;
    onBytes(total += bytes);
    yield buffer.subarray(0, bytes);
  }
}

/** Writes all chunks and returns their total size. `onBytes` receives the total written so far. */
export async function writeChunks(
  file: Deno.FsFile,
  chunks: AsyncIterable<Uint8Array>,
  onBytes: (bytes: number) => void = () => {},
): Promise<number> {
  let bytes = 0;
  for await (const chunk of chunks) {
    for (let at = 0; at < chunk.length;) at += await file.write(chunk.subarray(at));
    onBytes(bytes += chunk.length);
  }
  return bytes;
}

/** Returns undefined if the file does not exist. */
export async function statOf(path: string): Promise<Deno.FileInfo | undefined> {
  try {
    return await Deno.stat(path);
  } catch (error) {
    if (error instanceof Deno.errors.NotFound) return undefined;
    throw error;
  }
}
