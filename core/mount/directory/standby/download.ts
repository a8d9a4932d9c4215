import { assertDefined } from "../../../base/assert.ts";
import { ChunkHistory, LARGE_FILE_BYTES } from "./chunk_changes.ts";
import { chunkCountOf } from "../chunk_hashes.ts";
import { ChunkReader } from "../differences/content_check.ts";
import type { Entry } from "../entry.ts";
import { ChangedUnderneath } from "../errors.ts";
import { dataOf, HashedFile } from "./hashed_file.ts";
import type { LocalDirectory } from "../ports.ts";
import { type FileRow, type Path, SET_ID_BITS } from "../stored_format.ts";
import type { ChunkRange, Snapshot, StoredTree } from "./stored_tree.ts";
import type { Turns } from "../turns.ts";

type Wanted = readonly [Entry, FileRow];
type FileRange = ChunkRange & { readonly entry: Entry };

/** Gives local files the content and the attributes of their rows. Its cost follows what has changed. */
export class Download {
  constructor(
    readonly disk: LocalDirectory,
    readonly tree: StoredTree,
    readonly turns: Turns,
    readonly onProgress: () => void,
  ) {}

  /**
   * An entry is valid after each step, so a failed download continues with the files that it had not finished.
   * @param since a version up to which the files are known to have every change, or 0
   */
  async run(wanted: readonly Wanted[], since: number): Promise<void> {
    const files = wanted.filter(([entry, row]) => entry.type === "file" && entry.version !== row.version);
    for await (const page of this.tree.chunks(await this.#prepare(files, since), "content")) {
      for (const [entry, chunks] of Map.groupBy(page, ({ range }) => range.entry)) {
        await this.turns.step();
        this.#edit(entry, (file) => {
          for (const chunk of chunks) file.put(chunk.number, dataOf(chunk, entry.path, this.tree));
        });
      }
      this.onProgress();
    }
    for (const [entry, row] of wanted) {
      await this.turns.step();
      this.#finish(entry, row);
    }
    this.onProgress();
  }

  /** Gives a file its state in a snapshot, without a pause. */
  apply(entry: Entry, path: Path, { rows, chunks, remaining }: Snapshot): void {
    const row = rows.get(path)!;
    const kept = remaining.get(path);
    this.#edit(entry, (file) => {
      const count = chunkCountOf(Math.min(row.size, this.disk.status(path)!.size));
      for (let number = 0; kept !== undefined && number < count; number++) {
        if (!kept.has(number)) file.clear(number);
      }
      for (const chunk of chunks) {
        if (chunk.range === path) file.put(chunk.number, dataOf(chunk, path, this.tree));
      }
    });
    this.#finish(entry, row);
    this.onProgress();
  }

  /** Removes the local chunks that the cluster has deleted, and returns where the files' new chunks are. */
  async #prepare(files: readonly Wanted[], since: number): Promise<FileRange[]> {
    const large = files.filter(([{ version }, { size }]) => version > 0 && size >= LARGE_FILE_BYTES);
    const oldest = large.reduce((lowest, [{ version }]) => Math.min(lowest, version), Infinity);
    const history = new ChunkHistory(
      large.length === 0 ? [] : await this.tree.chunkChanges(Math.max(since, oldest)),
    );
    const ranges: FileRange[][] = [];
    const shortened: Wanted[] = [];
    for (const [entry, row] of files) {
      const whole = { entry, inode: entry.inode, after: entry.version };
      const changed = history.between(entry.inode, entry.version, row.version);
      const cut = changed?.cut;
      if (cut !== undefined) this.#edit(entry, (file) => file.cut(cut));
      if (changed === undefined && row.truncated > entry.version) shortened.push([entry, row]);
      ranges.push(changed?.runs.map((run) => ({ ...whole, run })) ?? [whole]);
    }
    await this.#clearDeleted(shortened);
    return ranges.flat();
  }

  /** Without a list of changes, only a scan shows which chunks were deleted before a file was extended again. */
  async #clearDeleted(shortened: readonly Wanted[]): Promise<void> {
    const sizeOf = ([entry, row]: Wanted): number =>
      Math.min(row.size, this.disk.status(entry.path)?.size ?? 0);
    const files = shortened.filter((file) => sizeOf(file) > 0);
    const chunks = new ChunkReader(this.tree, files.map(([{ inode }]) => inode));
    for (const [index, [entry, row]] of files.entries()) {
      const count = chunkCountOf(sizeOf([entry, row]));
      for (let number = 0; number < count; number++) {
        await this.turns.step();
        if (await chunks.find(index, number) === undefined) this.#edit(entry, (file) => file.clear(number));
      }
    }
  }

  #finish(entry: Entry, row: FileRow): void {
    const { disk } = this;
    const { path } = entry;
    const status = disk.status(path);
    if (!entry.resembles(status)) throw new ChangedUnderneath(path);
    if (entry.type === "file" && status.size !== row.size) this.#edit(entry, (file) => file.resize(row.size));
    try {
      disk.setAttributes(path, entry.type === "file" ? { ...row, mode: row.mode & ~SET_ID_BITS } : row);
    } finally {
      entry.accept(assertDefined(disk.status(path), "downloaded file"));
    }
    entry.finishDownload(row);
  }

  /** Checks the file first, because its new stamp would hide another program's change. */
  #edit(entry: Entry, work: (file: HashedFile) => void): void {
    using file = this.disk.open(entry.path, "write");
    if (!entry.resembles(file.status())) throw new ChangedUnderneath(entry.path);
    const hashes = assertDefined(entry.hashes, "hashes of a downloaded file");
    hashes.newestVersion = this.tree.version;
    try {
      work(new HashedFile(file, hashes));
    } finally {
      entry.accept(file.status());
    }
  }
}
