import assert from "node:assert/strict";

/** The programs that the executable requires (see net/cli/README.md). It does not need deno, node or npx. */
export const REQUIRED_TOOLS = "sh uname tail gzip tar cksum sync mktemp mkdir mv rm".split(" ");
/** The executable also needs `id` if it has no cache directory, and `sed` if its path contains quotes. */
const TOOLS = [...REQUIRED_TOOLS, "id", "sed"];

/** Creates a directory that contains only links to the tools. The directory is used as the entire PATH. */
export async function toolDirectory(directory: string, tools: readonly string[] = TOOLS): Promise<string> {
  await Deno.mkdir(directory, { recursive: true });
  for (const tool of tools) {
    const path = (Deno.env.get("PATH") ?? "").split(":").map((each) => `${each}/${tool}`).find(isFile);
    assert.ok(path !== undefined, `Cannot run this test: ${tool} is not on PATH`);
    await Deno.symlink(path, `${directory}/${tool}`);
  }
  return directory;
}

function isFile(path: string): boolean {
  try {
    return Deno.statSync(path).isFile;
  } catch {
    return false;
  }
}
