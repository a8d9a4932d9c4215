/** The limits on replicated files, and the rule for symbolic links. */
import { LIMITS } from "../../base/limits.ts";
import { listed, Rejection } from "./errors.ts";
import type { LocalDirectory } from "./ports.ts";
import { joinPath, parentOf, type Path, textOfPath, TOP, typeOf } from "./stored_format.ts";

/** Linux resolves no path through more symbolic links. */
const LINKS_MAX = 40;

export function requirePathLength(path: Path): void {
  if (path.length <= LIMITS.mountPathBytesMax) return;
  throw new Rejection(
    "path too long",
    `Cannot replicate a path of ${path.length} bytes below ${textOfPath(path.split("/")[0]!)}: ` +
      `the limit is ${LIMITS.mountPathBytesMax}; shorten or exclude it`,
  );
}

export function requireFileSize(path: Path, size: number): void {
  if (size <= LIMITS.mountFileBytesMax) return;
  throw new Rejection(
    "file too large",
    `Cannot replicate ${textOfPath(path)} with ${size} bytes: the limit is ${LIMITS.mountFileBytesMax}; ` +
      "exclude it, or keep it in an object store",
  );
}

export function requirePathCount(count: number): void {
  if (count <= LIMITS.mountPathsMax) return;
  throw new Rejection(
    "no space",
    `Cannot replicate ${count} files, directories and links: the limit is ${LIMITS.mountPathsMax}; ` +
      "delete or exclude some",
  );
}

/**
 * Whether a symbolic link's target is outside the directory.
 * @param followsLinks whether to resolve other links in the target, instead of treating them as directories
 */
export function leavesDirectory(disk: LocalDirectory, path: Path, followsLinks = true): boolean {
  let resolved = parentOf(path);
  let remaining = [path.slice(path.lastIndexOf("/") + 1)];
  let linkCount = 0;
  for (let name = remaining.shift(); name !== undefined; name = remaining.shift()) {
    if (name === "" || name === ".") continue;
    if (name === ".." && resolved === TOP) return true;
    const next = name === ".." ? parentOf(resolved) : joinPath(resolved, name);
    if ((linkCount > 0 && !followsLinks) || typeOf(disk.status(next)) !== "symlink") {
      resolved = next;
      continue;
    }
    if (++linkCount > LINKS_MAX) return false;
    let target = disk.readLink(next);
    if (target.startsWith("/")) {
      if (!`${target}/`.startsWith(`${disk.path}/`)) return true;
      [resolved, target] = [TOP, target.slice(disk.path.length)];
    }
    remaining = target.split("/").concat(remaining);
  }
  return false;
}

export function outsideLinksMessage(paths: readonly Path[]): string {
  return `symbolic links lead out of the directory, and their targets are not replicated: ${
    listed(paths)
  }. ` +
    "Move the targets into the directory, or add an --exclude for each link";
}
