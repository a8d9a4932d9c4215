/** Locates the files that a bundled build keeps next to its program. */

let program: string = import.meta.url;
let restoreCopy: (() => void) | undefined;

export function assetUrl(name: string): URL {
  restoreProgramFiles();
  return new URL(`./${name}`, program);
}

/**
 * Makes this process read its assets from a copy of the program.
 * @param restore writes the copy again if any of its files is missing
 */
export function readAssetsNextTo(copy: string, restore: () => void): void {
  [program, restoreCopy] = [copy, restore];
}

/** Call this before using a path from `assetUrl`, because the copy is in a cache that may be deleted at any time. */
export function restoreProgramFiles(): void {
  restoreCopy?.();
}
