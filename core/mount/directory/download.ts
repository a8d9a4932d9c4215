/** Gives local files the content and the attributes of their rows. */
import { crc32 } from "../../codec/crc32.ts";
import { ChangedUnderneath } from "./errors.ts";
import type { LocalDirectory, LocalFile } from "./ports.ts";
import { CHUNK_BYTES, type FileRow, textOfPath } from "./stored_format.ts";
import type { Chunk, StoredTree } from "./stored_tree.ts";
import type { Turns } from "./turns.ts";
import type { Entry } from "./working_copy.ts";

/** The mount ignores a file's set-ID bits, but the disk under it would not. */
const SET_ID_BITS = 0o6000;

/** An entry is valid after each step, so a failed download continues with the files that it had not finished. */
export async function download(
  wanted: readonly (readonly [Entry, FileRow])[],
  disk: LocalDirectory,
  tree: StoredTree,
  turns: Turns,
  onProgress: () => void,
): Promise<void> {
  const files = wanted.filter(([entry, row]) => entry.type === "file" && entry.version !== row.version);
  for (const [entry, { truncated }] of files) {
    // The deleted chunks are not recorded.
    if (truncated <= entry.version) continue;
    entry.version = 0;
    edit(disk, entry, (file) => file.truncate(0));
  }
  const ranges = files.map(([{ inode, version }]) => ({ inode, after: version }));
  for await (const page of tree.chunks(ranges, "content")) {
    for (const [index, chunks] of Map.groupBy(page, ({ file }) => file)) {
      await turns.step();
      const [entry] = files[index]!;
      if (!chunks.every(({ data, checksum }) => data instanceof Uint8Array && crc32(data) === checksum)) {
        throw tree.corrupt(`a chunk of ${textOfPath(entry.paths[0]!)} has a wrong checksum`);
      }
      edit(disk, entry, (file, size) => chunks.forEach((chunk) => writeChunk(file, chunk, size)));
    }
    onProgress();
  }
  for (const [entry, row] of wanted) {
    await turns.step();
    finish(disk, entry, row);
  }
  onProgress();
}

/** A chunk of zeros is stored without data. Beyond the file's old size, it remains a hole. */
function writeChunk(file: LocalFile, { number, data }: Chunk, oldSize: number): void {
  const at = number * CHUNK_BYTES;
  file.writeAt(
    data!.length > 0 ? data! : new Uint8Array(Math.max(0, Math.min(CHUNK_BYTES, oldSize - at))),
    at,
  );
}

function finish(disk: LocalDirectory, entry: Entry, row: FileRow): void {
  const path = entry.paths[0]!;
  const status = disk.status(path);
  if (!entry.resembles(status)) throw new ChangedUnderneath(path);
  if (entry.type === "file" && status!.size !== row.size) {
    edit(disk, entry, (file) => file.truncate(row.size));
  }
  try {
    disk.setAttributes(path, entry.type === "file" ? { ...row, mode: row.mode & ~SET_ID_BITS } : row);
  } finally {
    entry.accept(disk.status(path)!);
  }
  entry.version = row.version;
  entry.truncated = row.truncated;
}

/** Checks the file first, because its new stamp would hide another program's change. */
function edit(disk: LocalDirectory, entry: Entry, work: (file: LocalFile, size: number) => void): void {
  const path = entry.paths[0]!;
  using file = disk.open(path, "write");
  const status = file.status();
  if (!entry.resembles(status)) throw new ChangedUnderneath(path);
  try {
    work(file, status.size);
  } finally {
    entry.accept(file.status());
  }
}
