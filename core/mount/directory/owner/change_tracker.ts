import { andThen, attempt, type MaybePromise } from "../../../base/async/maybe_promise.ts";
import { LIMITS } from "../../../base/limits.ts";
import type { GuardedFile } from "../change_guard.ts";
import type { Entry } from "../entry.ts";
import { Rejection } from "../errors.ts";
import {
  leavesDirectory,
  outsideLinksMessage,
  requireFileSize,
  requirePathCount,
  requirePathLength,
} from "../path_rules.ts";
import type { DirectoryPorts, LocalStatus } from "../ports.ts";
import { BACKLOG_BYTES, type Shipper } from "./shipper.ts";
import { parentOf, type Path, textOfPath, TOP, typeOf } from "../stored_format.ts";
import type { LocalEntry, TrackedTree } from "./tracked_tree.ts";
import { Turns } from "../turns.ts";
import type { WorkingCopy } from "../working_copy.ts";

/** While batches fail, the writes from shared mappings are accepted up to this backlog. Their loss would be silent. */
const MAPPED_BACKLOG_BYTES = 32 * 1024 * 1024;
/** How often a rename sends files ahead, if other operations keep moving them. */
const SEND_AHEAD_ATTEMPTS = 3;

/** A file that gets another name. `from` is undefined if none of its present names is known. */
interface Move {
  readonly from: Path | undefined;
  readonly to: Path;
  readonly status: LocalStatus;
}

/**
 * Translates an owner's file operations into the backlog, and rejects those that could not be replicated. Its methods
 * mirror `ChangeGuard`, and `CommitGuard` calls them.
 */
export class ChangeTracker {
  readonly #tree: TrackedTree;
  readonly #copy: WorkingCopy;
  readonly #shipper: Shipper;
  readonly #ports: DirectoryPorts;
  #isPacing = true;

  constructor(tree: TrackedTree, ports: DirectoryPorts) {
    this.#tree = tree;
    this.#copy = tree.copy;
    this.#shipper = tree.shipper;
    this.#ports = ports;
  }

  access(file: GuardedFile): void {
    this.#checkedEntry(file);
  }

  write(
    file: GuardedFile,
    at: number,
    length: number,
    isMapped: boolean,
    work: () => void,
  ): MaybePromise<void> {
    const entry = this.#checkedEntry(file);
    if (entry === undefined) return work();
    if (!isMapped || this.#shipper.backlog.bytes > MAPPED_BACKLOG_BYTES) this.#shipper.requireHealthy();
    return this.#write(entry, file, at, length, work);
  }

  /** Stores a path's row again. */
  touch(path: Path): void {
    this.#shipper.backlog.touch(this.#copy.byPath.get(path)!);
  }

  /** Accepts a write even while batches fail. */
  forceWrite(file: GuardedFile, at: number, length: number, work: () => void): MaybePromise<void> {
    const entry = this.#checkedEntry(file);
    return entry === undefined ? work() : this.#write(entry, file, at, length, work);
  }

  #write(entry: Entry, file: GuardedFile, at: number, length: number, work: () => void): MaybePromise<void> {
    requireFileSize(entry.paths[0] ?? TOP, at + length);
    // The write may fail halfway.
    this.#shipper.backlog.touch(entry, at, length);
    try {
      work();
    } finally {
      entry.endChange(file.status());
    }
    if (this.#isPacing) return this.#shipper.pace();
  }

  /** Runs a write that must reach the same batch as the next one. Pacing could start a batch between them. */
  withoutPacing(write: () => MaybePromise<void>): void {
    this.#isPacing = false;
    try {
      void write();
    } finally {
      this.#isPacing = true;
    }
  }

  change(file: GuardedFile, size: number | undefined, work: () => void): MaybePromise<void> {
    const entry = this.#checkedEntry(file);
    if (entry === undefined) {
      if (size === undefined && file.path() === TOP) this.#shipper.backlog.touchTop();
      return work();
    }
    if (size !== undefined) requireFileSize(entry.paths[0] ?? TOP, size);
    const oldSize = size === undefined ? 0 : file.status().size;
    const isShrinking = size !== undefined && size < oldSize;
    if (!isShrinking) this.#requireBacklogSpace();
    this.#shipper.backlog.touch(entry);
    try {
      work();
    } finally {
      // The size may have changed although another part of the change failed.
      const status = file.status();
      entry.endChange(status);
      if (status.size < oldSize) this.#tree.truncate(entry, status.size);
    }
    return isShrinking ? this.#afterFreeing() : this.#shipper.pace();
  }

  create<T>(path: Path, isDirectory: boolean, work: () => T): MaybePromise<T> {
    if (this.#copy.exclusions.has(path, isDirectory)) return this.#create(path, true, work);
    this.#shipper.requireHealthy();
    const result = this.#create(path, false, work);
    return andThen(this.#shipper.pace(), () => result);
  }

  /** Creates a file without waiting, even while batches fail. */
  forceCreate<T>(path: Path, work: () => T): T {
    return this.#create(path, this.#copy.exclusions.has(path, false), work);
  }

  #create<T>(path: Path, isExcluded: boolean, work: () => T): T {
    const { disk } = this.#copy;
    if (!isExcluded) {
      this.#requireNameable(path);
      requirePathCount(this.#copy.byPath.size + 1);
    }
    const existed = disk.status(path) !== undefined;
    try {
      return work();
    } finally {
      // The file may exist although a later part of the work failed.
      const status = existed ? undefined : disk.status(path);
      if (status !== undefined) this.#noteReuse(status);
      if (!isExcluded && typeOf(status) !== undefined) this.#changeNames([], [[path, status!]]);
      this.#noteSpecialFile(status, [path]);
    }
  }

  remove(path: Path, work: () => void): MaybePromise<void> {
    const status = this.#copy.disk.status(path);
    const entry = status && this.#tree.entryOf(status.identity);
    // The new stamp of its other links would hide a change.
    if (entry !== undefined && entry.paths.some((other) => other !== path)) {
      this.#requireUnchanged(entry, status!);
    }
    work();
    this.#noteSpecialFile(status, [path]);
    if (this.#copy.byPath.has(path)) this.#tree.changeNames([path], []);
    else if (entry !== undefined) this.#tree.review(entry);
    else return;
    return typeOf(status) === "file" && status!.size > 0 ? this.#afterFreeing() : this.#shipper.pace();
  }

  rename(from: Path, to: Path, isExchange: boolean, work: () => void): MaybePromise<void> {
    const plan = (): Move[] => this.#movesOf(from, to).concat(isExchange ? this.#movesOf(to, from) : []);
    return this.#move(plan, (moves) => {
      const replaced = isExchange ? undefined : this.#copy.disk.status(to);
      const moved = [from, to].map((path) => this.#copy.disk.status(path));
      work();
      for (const status of moved) this.#noteSpecialFile(status, [from, to]);
      const removed = [to, ...moves.map((move) => move.from!)].filter((path) => this.#copy.byPath.has(path));
      this.#changeNames(removed, this.#named(moves));
      // A file's change time follows its excluded names too.
      const outer = [
        replaced,
        ...moves.filter((move) => move.from === from || move.from === to).map((m) => m.status),
      ];
      for (const status of outer) this.#review(status, status === replaced);
    });
  }

  link<T>(file: GuardedFile, to: Path, work: () => T): MaybePromise<T> {
    const plan = (): Move[] => {
      const status = file.status();
      return typeOf(status) === undefined ? [] : [{ from: file.path(), to, status }];
    };
    return this.#move(plan, (moves) => {
      const added = this.#named(moves);
      if (added.length > 0) requirePathCount(this.#copy.byPath.size + 1);
      const result = work();
      this.#changeNames([], added);
      this.#noteSpecialFile(file.status(), [to]);
      this.#review(moves[0]?.status, false);
      return result;
    });
  }

  /** Checks a rename or a link, and runs it. Content that thereby stops being excluded is sent first if it is large. */
  #move<T>(plan: () => Move[], run: (moves: readonly Move[]) => T, attempts = 0): MaybePromise<T> {
    this.#requireBacklogSpace();
    const moves = plan();
    const arriving = this.#checkMoves(moves);
    const unsent = arriving.filter(({ status }) => this.#tree.entryOf(status.identity) === undefined);
    const bytes = unsent.reduce((sum, { status }) => sum + (typeOf(status) === "file" ? status.size : 0), 0);
    // Another operation is sending the others ahead, unless this is the turn of this one.
    if (bytes < BACKLOG_BYTES && (attempts > 0 || unsent.length === arriving.length)) {
      const result = run(moves);
      return andThen(this.#shipper.pace(), () => result);
    }
    if (attempts === SEND_AHEAD_ATTEMPTS) {
      throw new Rejection(
        "too many paths to move",
        `Cannot replicate ${textOfPath(moves[0]!.to)}; copy it instead`,
      );
    }
    const sources = arriving.flatMap(({ from }) => from ?? []);
    return this.#tree.sendAhead(
      sources,
      new Turns(this.#ports.clock),
      () => this.#move(plan, run, attempts + 1),
    );
  }

  /** Returns the moves that give a file its first replicated name. */
  #checkMoves(moves: readonly Move[]): Move[] {
    const arriving: Move[] = [];
    for (const move of moves) {
      const { from, to, status } = move;
      const entry = this.#checkedEntry({ identity: status.identity, path: () => from, status: () => status });
      if (this.#copy.isExcluded(to, status)) continue;
      if (move === moves[0]) this.#requireNameable(to);
      requirePathLength(to);
      requireFileSize(to, status.size);
      if (entry === undefined || entry.paths.length === 0) arriving.push(move);
    }
    if (arriving.length > 0) {
      this.#shipper.requireHealthy();
      requirePathCount(this.#copy.byPath.size + arriving.length);
    }
    return arriving;
  }

  /** Lists a path, and everything below it that is replicated before or after its rename. */
  #movesOf(from: Path, to: Path): Move[] {
    const copy = this.#copy;
    const status = copy.disk.status(from);
    if (status === undefined || typeOf(status) === undefined) return [];
    const targetOf = (path: Path): Path => to + path.slice(from.length);
    const staysLocal = (path: Path, found: LocalStatus): boolean =>
      copy.isExcluded(path, found) && copy.isExcluded(targetOf(path), found);
    const moves: Move[] = [{ from, to, status }];
    if (typeOf(status) !== "directory" || staysLocal(from, status)) return moves;
    for (const [path, found] of copy.walk(from, staysLocal)) {
      if (moves.push({ from: path, to: targetOf(path), status: found }) <= LIMITS.mountChangedPathsMax) {
        continue;
      }
      throw new Rejection(
        "too many paths to move",
        `Cannot rename ${
          textOfPath(from)
        }: it has more than ${LIMITS.mountChangedPathsMax} replicated paths; ` +
          "move its content in parts",
      );
    }
    return moves;
  }

  #named(moves: readonly Move[]): LocalEntry[] {
    return moves.filter(({ to, status }) => !this.#copy.isExcluded(to, status)).map((
      { to, status },
    ) => [to, status]);
  }

  #changeNames(removed: readonly Path[], added: readonly LocalEntry[]): void {
    this.#tree.changeNames(removed, added);
    const links = added.filter(([path, status]) =>
      typeOf(status) === "symlink" && leavesDirectory(this.#copy.disk, path)
    );
    if (links.length > 0) this.#ports.report(`Warning: ${outsideLinksMessage(links.map(([path]) => path))}`);
  }

  /** Sockets, FIFOs and devices stay local, but their directory's time is replicated. */
  #noteSpecialFile(status: LocalStatus | undefined, paths: readonly Path[]): void {
    if (status === undefined || typeOf(status) !== undefined) return;
    this.#tree.touchParents(paths.filter((path) => !this.#copy.isExcluded(path, status)));
  }

  /** A file that is being sent ahead is dropped only if it may be gone. */
  #review(status: LocalStatus | undefined, mayBeGone: boolean): void {
    const entry = status && this.#tree.entryOf(status.identity);
    if (entry !== undefined && (mayBeGone || entry.paths.length > 0)) this.#tree.review(entry);
  }

  /** At a quota, the next write must succeed as soon as enough was deleted. */
  #afterFreeing(): MaybePromise<void> {
    if (!this.#shipper.isFailing) return this.#shipper.pace();
    return attempt(() => this.#shipper.flush(), () => {}, () => {});
  }

  /** While batches fail, nothing waits for the backlog, and each attempt reads all of it in one turn. */
  #requireBacklogSpace(): void {
    if (this.#shipper.backlog.files.size >= LIMITS.mountChangedPathsMax) this.#shipper.requireHealthy();
  }

  /** A new file has another's identity only if that one was deleted underneath the mount. The cluster keeps it. */
  #noteReuse({ identity }: LocalStatus): void {
    const deleted = this.#tree.detach(identity)?.paths[0];
    if (deleted === undefined) return;
    this.#ports.report(
      `Warning: ${textOfPath(deleted)} was deleted underneath the mount, and remains in the cluster`,
    );
  }

  #requireNameable(path: Path): void {
    requirePathLength(path);
    const parent = parentOf(path);
    if (parent !== TOP && !this.#copy.byPath.has(parent)) throw this.#underneath(parent, "created");
  }

  /** Returns undefined for a file that stays local. Throws if the cluster has missed a change to the file. */
  #checkedEntry(file: GuardedFile): Entry | undefined {
    const entry = this.#tree.entryOf(file.identity);
    if (entry !== undefined) {
      this.#requireUnchanged(entry, file.status());
      return entry;
    }
    const path = file.path();
    if (path === undefined || path === TOP || this.#copy.exclusions.has(path, false)) return undefined;
    const status = file.status();
    if (typeOf(status) === undefined || this.#copy.isExcluded(path, status)) return undefined;
    // The kernel may remember an outdated name of an excluded file that has several.
    if (this.#copy.disk.status(path)?.identity !== file.identity) return undefined;
    throw this.#underneath(path, "created");
  }

  #requireUnchanged(entry: Entry, status: LocalStatus): void {
    if (entry.wasBypassed(status)) throw this.#underneath(entry.paths[0] ?? entry.source!, "changed");
  }

  #underneath(path: Path, verb: "created" | "changed"): Rejection {
    return new Rejection(
      "changed underneath",
      `Cannot use ${textOfPath(path)}: it was ${verb} underneath the mount, so the cluster lacks it. ` +
        `Stop the program that did so and the mount, and run: ${this.#ports.commandTo("upload")}`,
    );
  }
}
