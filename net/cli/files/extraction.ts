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
import { setRoundedTime, type SetTime } from "./set_time.ts";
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
  readonly #setTime: SetTime;
  /** The first path of each finished file, for further hard links. */
  readonly #byInode = new Map<number, StoredFile>();
  #open: OpenFile | undefined;

  /** @param top is created with the first file, if it does not exist */
  constructor(
    top: string,
    onSkipped: (path: Path, reason: string) => void,
    setTime: SetTime = setRoundedTime,
  ) {
    this.#setTime = setTime;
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
    } else if (linked !== undefined && this.#canLink(linked, stored)) {
      Deno.linkSync(this.#placeOf(linked.path), place);
    } else if (typeOf(stored) === "symlink") {
      Deno.symlinkSync(localName(stored.target), place);
      this.#setTime(place, stored.modifiedNs);
      this.#byInode.set(stored.inode, stored);
    } else {
      this.#open = { stored, handle: Deno.openSync(place, { write: true, createNew: true, mode: 0o600 }) };
    }
  }

  /** Only Linux links a symbolic link itself. Other systems would link its target, which may be anywhere. */
  #canLink(first: StoredFile, stored: StoredFile): boolean {
    if (typeOf(first) !== typeOf(stored)) return false;
    return typeOf(stored) === "file" || Deno.build.os === "linux" && first.target === stored.target;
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
    this.#byInode.set(stored.inode, stored);
  }

  #discardFile(): void {
    if (this.#open === undefined) return;
    const { stored, handle } = this.#open;
    this.#open = undefined;
    this.createdCount--;
    handle.close();
    Deno.removeSync(this.#placeOf(stored.path));
  }

  #setAttributes({ path, mode, modifiedNs }: StoredFile): void {
    this.#setTime(this.#placeOf(path), modifiedNs);
    Deno.chmodSync(this.#placeOf(path), mode & MODE_BITS);
  }

  #placeOf(path: Path): string {
    return `${this.#top}/${localName(path)}`;
  }
}
