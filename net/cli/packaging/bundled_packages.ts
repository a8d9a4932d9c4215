/** Finds the npm packages that a build's files come from. */
import { existsSync, realpathSync } from "node:fs";
import { join, relative, resolve } from "node:path";

export interface BundledPackage {
  readonly directory: string;
  readonly manifest: {
    readonly name: string;
    readonly version: string;
    readonly license?: unknown;
    readonly author?: string | { readonly name?: string };
  };
  /** The paths of the package's files that the build uses. */
  readonly files: readonly string[];
}

/**
 * Lists the files in a bundle that is not minified. The bundler names each one in a comment.
 * @param directory the bundler's working directory
 */
export function inputsOf(bundle: string, directory: string): string[] {
  const paths = Array.from(bundle.matchAll(/^(?:\/\/ (.+)|\/\* (.+) \*\/)$/gm), ([, js, css]) => js ?? css!);
  return paths.map((path) => resolve(directory, path)).filter((path) => existsSync(path));
}

/** Groups the files that are in Deno's npm cache by package. Other files are walraft's own. */
export function packagesOf(files: readonly string[], npmCache: string): BundledPackage[] {
  const cache = realpathSync(npmCache);
  const cached = new Set(
    files.map((path) => realpathSync(path)).filter((path) => path.startsWith(`${cache}/`)),
  );
  return Array.from(Map.groupBy(cached, (path) => packageDirectoryOf(path, cache)), ([directory, files]) => {
    return { directory, manifest: JSON.parse(Deno.readTextFileSync(`${directory}/package.json`)), files };
  });
}

/** A package's subdirectories can have a `package.json` too, so this returns the outermost. */
function packageDirectoryOf(path: string, cache: string): string {
  let directory = cache;
  for (const name of relative(cache, path).split("/")) {
    directory = join(directory, name);
    if (existsSync(`${directory}/package.json`)) return directory;
  }
  throw new Error(
    `Cannot find the package of ${path}: no directory above it has a package.json; reinstall it`,
  );
}

/**
 * Shortens each dependency's path to `package@version/file`, so that a bundle does not depend on the machine that
 * built it. The bundler writes the path in a comment, and as the name of a function that initializes the module.
 */
export function withShortPaths(bundle: string, packages: readonly BundledPackage[]): string {
  const names = new Map(packages.map(({ directory, manifest: { name, version } }) => {
    const depth = name.split("/").length + 1;
    return [`/${directory.split("/").slice(-depth).join("/")}/`, `${name}@${version}/`];
  }));
  if (names.size === 0) return bundle;
  const endings = [...names.keys()].map((ending) => RegExp.escape(ending)).join("|");
  const paths = new RegExp(`^(// |/\\* | *(?:async )?").*?(${endings})`, "gm");
  return bundle.replace(paths, (_, start: string, ending: string) => start + names.get(ending));
}
