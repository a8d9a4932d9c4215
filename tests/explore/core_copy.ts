/** Loads an instrumented copy of the Raft core, with readable private fields and optional planted bugs. */
import { cp, mkdir, mkdtemp, readdir, readFile, rm, writeFile } from "node:fs/promises";
import { tmpdir } from "node:os";
import { dirname, join } from "node:path";
import { fileURLToPath, pathToFileURL } from "node:url";
import { assert } from "../../core/base/assert.ts";
import { editedSource, type SourceEdit } from "../support/source_edit.ts";
import { isTest } from "../tidy/import_rules.ts";

/**
 * The type of the test driver module, which imports the core. The instrumented copy has the same types as the
 * original.
 */
export type Core = typeof import("../support/raft_node.ts");

/** The prefix that replaces `#` in private names. No existing name in the core starts with this prefix. */
export const OPENED = "opened_";

const DRIVER = "tests/support/raft_node.ts";
const DIRECTORIES = ["core/base", "core/raft"];
const ROOT = fileURLToPath(new URL("../../", import.meta.url));

/**
 * Loads the core and test driver from a temporary copy in which `#name` becomes `opened_name` and `edits` are
 * applied.
 *
 * @throws AssertionError if an edit no longer matches the source
 */
export async function loadCore(edits: readonly SourceEdit[] = []): Promise<Core> {
  const directory = await mkdtemp(join(tmpdir(), "walraft-explore-"));
  try {
    const paths = await sourcePaths();
    for (const path of paths) {
      const target = join(directory, path);
      await mkdir(dirname(target), { recursive: true });
      await cp(join(ROOT, path), target);
      await writeFile(target, openedSource(path, await readFile(target, "utf8"), edits));
    }
    const unknown = edits.find(({ file }) => !paths.includes(file));
    assert(unknown === undefined, () => `Cannot edit ${unknown?.file}: it is not copied`);
    return await import(pathToFileURL(join(directory, DRIVER)).href) as Core;
  } finally {
    await rm(directory, { recursive: true, force: true });
  }
}

async function sourcePaths(): Promise<string[]> {
  const paths = [DRIVER];
  for (const directory of DIRECTORIES) {
    for (const name of await readdir(join(ROOT, directory), { recursive: true })) {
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
