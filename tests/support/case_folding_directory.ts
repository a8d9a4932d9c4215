/** Deno's asynchronous file functions, and how many of their leading arguments are paths. */
const PATH_COUNTS = {
  open: 1,
  stat: 1,
  lstat: 1,
  mkdir: 1,
  readDir: 1,
  remove: 1,
  realPath: 1,
  chmod: 1,
  writeTextFile: 1,
  rename: 2,
  link: 2,
} as const;

type FileFunction = (...args: unknown[]) => unknown;

/**
 * Makes Deno's asynchronous file functions treat a directory as case-insensitive and case-preserving, like
 * the default macOS volume. Disposing the returned object restores the original functions.
 */
export function foldCaseBelow(root: string): Disposable {
  const functions = Deno as unknown as Record<string, FileFunction>;
  const originals = Object.fromEntries(Object.keys(PATH_COUNTS).map((name) => [name, functions[name]!]));
  for (const [name, count] of Object.entries(PATH_COUNTS)) {
    functions[name] = (...args) =>
      originals[name]!(...args.map((arg, at) => at < count ? respell(root, arg) : arg));
  }
  // Create the directory synchronously, so that two concurrent calls cannot create names that differ only in
  // case.
  functions.mkdir = (path, options) =>
    Promise.try(() => Deno.mkdirSync(respell(root, path) as string, options as Deno.MkdirOptions));
  return { [Symbol.dispose]: () => void Object.assign(Deno, originals) };
}

function respell(root: string, path: unknown): unknown {
  if (typeof path !== "string" || !path.startsWith(`${root}/`)) return path;
  return path.slice(root.length + 1).split("/").reduce(
    (parent, part) =>
      `${parent}/${namesIn(parent).find((name) => name.toLowerCase() === part.toLowerCase()) ?? part}`,
    root,
  );
}

function namesIn(directory: string): string[] {
  try {
    return Array.from(Deno.readDirSync(directory), ({ name }) => name);
  } catch (error) {
    if (error instanceof Deno.errors.NotFound || error instanceof Deno.errors.NotADirectory) return [];
    throw error;
  }
}
