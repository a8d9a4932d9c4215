import ignore from "ignore";
import type { MountRecord } from "../../service/mounts.ts";
import { parentOf, type Path, pathOfText, textOfPath, TOP } from "./stored_format.ts";

/** This directory holds the mount's own records, and the files that were set aside. */
export const PRIVATE: Path = ".walraft";

/** SQLite's side files share their database's fate, because neither is usable without the other. */
export const SIDE_SUFFIX = /-(journal|wal|shm)$/;
/** What a mount appends to a named database's path for the local files that belong to it. */
const NAMED_SUFFIXES = ["", ".before-walraft", ".walraft-importing", "-journal.stray", "-wal.stray"];
/** The library remembers every path that it has tested, so it is replaced after this many. */
const TESTS_PER_MATCHER = 10_000;

/** Returns why a pattern cannot be used, if it cannot. */
export function patternProblem(pattern: string): string | undefined {
  if (pattern.startsWith("!")) return "negation is not supported; write \\! for a literal !";
  if (pattern.startsWith("#")) return "it would be a comment; write \\# for a literal #";
  if (/^[\s/]*$/.test(pattern)) {
    return "it matches nothing; write a name or a path, such as '*.tmp' or /cache";
  }
  if (/\p{Cc}|(?<!\\)\\$/u.test(pattern)) return "it has a control character, or ends in a backslash";
  if (/(^|\/)\.\.?(\/|$)|\/\//.test(pattern)) {
    return 'a path cannot contain ".", ".." or "//"; write /cache for cache at the top of the directory';
  }
  if (SIDE_SUFFIX.test(pattern)) return "a SQLite journal or WAL is excluded only with its database";
  return undefined;
}

/** Decides which paths are not stored in the files' database. Everything below such a path is excluded too. */
export class Exclusions {
  readonly #patterns: readonly string[];
  readonly #own: ReadonlySet<Path>;
  #matcher: ignore.Ignore | undefined;
  #testCount = 0;

  constructor({ excludes, named }: Pick<MountRecord, "excludes" | "named">) {
    this.#patterns = excludes;
    const databases = named.flatMap(({ path }) => NAMED_SUFFIXES.map((suffix) => pathOfText(path + suffix)));
    // Only root can read `lost+found`, which exists if the directory is a disk of its own.
    this.#own = new Set([PRIVATE, "lost+found", ...databases]);
  }

  has(path: Path, isDirectory: boolean): boolean {
    if (path === TOP) return false;
    const tested = isDirectory ? path : path.replace(SIDE_SUFFIX, "");
    for (let above = tested; above !== TOP; above = parentOf(above)) {
      if (this.#own.has(above)) return true;
    }
    if (this.#patterns.length === 0 || tested === TOP) return false;
    if (this.#testCount++ % TESTS_PER_MATCHER === 0) {
      this.#matcher = ignore({ ignorecase: false, allowRelativePaths: true }).add(this.#patterns);
    }
    return this.#matcher!.ignores(textOfPath(tested) + (isDirectory ? "/" : ""));
  }
}
