/** The core under exploration: a copy whose private state can be read, and into which a bug can be planted. */
import { cp, mkdir, mkdtemp, readdir, readFile, rm, writeFile } from "node:fs/promises";
import { tmpdir } from "node:os";
import { dirname, join } from "node:path";
import { fileURLToPath, pathToFileURL } from "node:url";
import { assert } from "../../core/base/assert.ts";
import { editedSource, type SourceEdit } from "../support/source_edit.ts";
import { isTest } from "../tidy/import_rules.ts";

/** The driver double and, through it, the core. Their types are those of the originals. */
export type Core = typeof import("../support/raft_node.ts");

/** What `#name` becomes. Nothing in the core begins with it. */
export const OPENED = "opened_";

const DRIVER = "tests/support/raft_node.ts";
const DIRECTORIES = ["core/base", "core/raft"];
const ROOT = fileURLToPath(new URL("../../", import.meta.url));

/**
 * Loads core and driver double from a temporary copy in which `#name` reads `opened_name` and `edits` are made.
 *
 * @throws AssertionError when an edit does not fit the source any more
 */
export async function loadCore(edits: readonly SourceEdit[] = []): Promise<Core> {
  const directory = await mkdtemp(join(tmpdir(), "walraft-explore-"));
  try {
    for (const path of await sourcePaths()) {
      const target = join(directory, path);
      await mkdir(dirname(target), { recursive: true });
      await cp(join(ROOT, path), target);
      await writeFile(target, openedSource(path, await readFile(target, "utf8"), edits));
    }
    const unknown = edits.find(({ file }) => file !== DRIVER && !DIRECTORIES.includes(dirname(file)));
    assert(unknown === undefined, () => `Cannot edit ${unknown?.file}: it is not copied`);
    return await import(pathToFileURL(join(directory, DRIVER)).href) as Core;
  } finally {
    await rm(directory, { recursive: true, force: true });
  }
}

async function sourcePaths(): Promise<string[]> {
  const paths = [DRIVER];
  for (const directory of DIRECTORIES) {
    for (const name of await readdir(join(ROOT, directory))) {
      if (name.endsWith(".ts") && !isTest(name)) paths.push(`${directory}/${name}`);
    }
  }
  return paths;
}

function openedSource(path: string, source: string, edits: readonly SourceEdit[]): string {
  let edited = source;
  for (const edit of edits) {
    if (edit.file === path) edited = editedSource(edited, edit);
  }
  assert(!edited.includes(OPENED), () => `${path} uses the name ${OPENED}, which the copy needs`);
  return edited.replace(/#(?=[a-zA-Z_]\w*)/g, OPENED);
}
