/** Locates the files that a bundled build keeps next to its program. */

let program: string = import.meta.url;

export function assetUrl(name: string): URL {
  return new URL(`./${name}`, program);
}

/** Makes this process read its assets from a copy of the program. */
export function readAssetsNextTo(copy: string): void {
  program = copy;
}
