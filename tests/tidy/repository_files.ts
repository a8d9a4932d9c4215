/** The content of every text file in the repository, by path from the root. */
export type RepositoryFiles = ReadonlyMap<string, string>;

const ROOT = new URL("../../", import.meta.url);
/** These top-level directories contain only generated files. */
const SKIPPED_DIRECTORIES: ReadonlySet<string> = new Set([
  ".git",
  "dist",
  "data",
  "coverage",
  "node_modules",
]);
/** Text files are selected by name, because a binary golden file could happen to be valid UTF-8. */
const TEXT_EXTENSIONS =
  /\.(m?[jt]sx?|json|md|txt|sh|html|css|lock|yml)$|\/?(LICENSE|run|install|soak|pre-push|\.gitignore)$/;

export async function repositoryFiles(): Promise<RepositoryFiles> {
  const files = new Map<string, string>();
  const walk = async (directory: string): Promise<void> => {
    for await (const entry of Deno.readDir(new URL(directory, ROOT))) {
      const path = `${directory}${entry.name}`;
      if (entry.isDirectory && !SKIPPED_DIRECTORIES.has(path)) await walk(`${path}/`);
      // Images are listed, without their contents, because Markdown pages link to them.
      if (entry.isFile && /\.(png|svg)$/.test(path)) files.set(path, "");
      if (entry.isFile && TEXT_EXTENSIONS.test(path)) {
        files.set(path, Deno.readTextFileSync(new URL(path, ROOT)));
      }
    }
  };
  await walk("");
  return new Map([...files].sort(([left], [right]) => left < right ? -1 : 1));
}

/** Returns `core/raft/` for `core/raft/raft.ts`, and an empty string for a top-level file. */
export function directoryOf(path: string): string {
  return path.slice(0, path.lastIndexOf("/") + 1);
}
