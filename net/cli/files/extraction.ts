import { messageOf } from "../../../core/base/thrown.ts";
import { crc32 } from "../../../core/codec/crc32.ts";
import {
  CHUNK_BYTES,
  isValidPath,
  parentOf,
  type Path,
  TOP,
  typeOf,
} from "../../../core/mount/directory/stored_format.ts";
import { localName } from "./file_names.ts";
import type { FileVisitor, StoredChunk, StoredFile } from "./stored_files.ts";

/** Omits the set-ID bits. */
const MODE_BITS = 0o1777;
/** These errors concern one name, whereas others, such as a full disk, would recur for every file. */
const NAME_ERRORS: ReadonlySet<string> = new Set([
  "EEXIST",
  "ENAMETOOLONG",
  "EILSEQ",
  "EINVAL",
  "ENOENT",
  "EMLINK",
]);

interface OpenFile {
  readonly stored: StoredFile;
  readonly handle: Deno.FsFile;
}

/**
 * Writes stored files below a directory, and nowhere else. Every name is created exclusively, in a directory that this
 * object created. No write therefore follows a link or replaces a file, even if the file system ignores case.
 */
export class Extraction implements FileVisitor, Disposable {
  createdCount = 0;
  readonly #top: string;
  readonly #onSkipped: (path: Path, reason: string) => void;
  /** In the order of their creation. */
  readonly #directories = new Map<Path, StoredFile>();
  /** The first path of each finished file, for further hard links. */
  readonly #byInode = new Map<number, Path>();
  #open: OpenFile | undefined;

  /** @param top is created with the first file, if it does not exist */
  constructor(top: string, onSkipped: (path: Path, reason: string) => void) {
    this.#top = top;
    this.#onSkipped = onSkipped;
  }

  onFile(stored: StoredFile): void {
    this.#finishFile();
    const problem = this.#problemOf(stored);
    if (problem !== undefined) return this.#onSkipped(stored.path, problem);
    if (this.createdCount === 0) Deno.mkdirSync(this.#top, { recursive: true, mode: 0o700 });
    try {
      this.#create(stored);
      this.createdCount++;
    } catch (error) {
      const { code } = Object(error);
      if (!NAME_ERRORS.has(code)) throw error;
      this.#onSkipped(
        stored.path,
        code === "EEXIST" ? "another file has the same name on this file system" : messageOf(error),
      );
    }
  }

  #problemOf(stored: StoredFile): string | undefined {
    const { path, size, target } = stored;
    if (!isValidPath(path)) return "the path is invalid";
    const parent = parentOf(path);
    if (parent !== TOP && !this.#directories.has(parent)) return "its parent is not an extracted directory";
    const type = typeOf(stored);
    const isValid = type !== undefined && Number.isSafeInteger(size) && size >= 0 && !target.includes("\0");
    return isValid ? undefined : "its row is corrupt";
  }

  #create(stored: StoredFile): void {
    const place = this.#placeOf(stored.path);
    const linked = this.#byInode.get(stored.inode);
    if (typeOf(stored) === "directory") {
      Deno.mkdirSync(place, { mode: 0o700 });
      this.#directories.set(stored.path, stored);
    } else if (typeOf(stored) === "symlink") Deno.symlinkSync(localName(stored.target), place);
    else if (linked !== undefined) Deno.linkSync(this.#placeOf(linked), place);
    else this.#open = { stored, handle: Deno.openSync(place, { write: true, createNew: true, mode: 0o600 }) };
  }

  onChunk({ number, checksum, data }: StoredChunk): void {
    if (this.#open === undefined) return;
    const { stored, handle } = this.#open;
    if (data.length > CHUNK_BYTES || crc32(data) !== checksum) {
      this.#discardFile();
      return this.#onSkipped(stored.path, `its chunk ${number} is corrupt`);
    }
    if (number * CHUNK_BYTES >= stored.size) return;
    handle.seekSync(number * CHUNK_BYTES, Deno.SeekMode.Start);
    for (let at = 0; at < data.length;) at += handle.writeSync(data.subarray(at));
  }

  /** Call after the last file. Directories get their modes last, because those may forbid writing. */
  finish(): void {
    this.#finishFile();
    Deno.mkdirSync(this.#top, { recursive: true, mode: 0o700 });
    for (const stored of [...this.#directories.values()].reverse()) this.#setAttributes(stored);
  }

  /** Removes an unfinished file. */
  [Symbol.dispose](): void {
    this.#discardFile();
  }

  #finishFile(): void {
    if (this.#open === undefined) return;
    const { stored, handle } = this.#open;
    handle.truncateSync(stored.size);
    this.#open = undefined;
    handle.close();
    this.#setAttributes(stored);
    this.#byInode.set(stored.inode, stored.path);
  }

  #discardFile(): void {
    if (this.#open === undefined) return;
    const { stored, handle } = this.#open;
    this.#open = undefined;
    this.createdCount--;
    handle.close();
    Deno.removeSync(this.#placeOf(stored.path));
  }

  #setAttributes({ path, mode, modifiedMs }: StoredFile): void {
    const time = new Date(modifiedMs);
    Deno.utimeSync(this.#placeOf(path), time, time);
    Deno.chmodSync(this.#placeOf(path), mode & MODE_BITS);
  }

  #placeOf(path: Path): string {
    return `${this.#top}/${localName(path)}`;
  }
}
