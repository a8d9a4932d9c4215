import { existsSync } from "node:fs";
import { builtinModules } from "node:module";
import { dirname, resolve } from "node:path";
import { messageOf } from "../../../core/base/thrown.ts";
import { createTempDirectory } from "../../../core/host/temp_directory.ts";
import { denoImports, joinWithDeno, needsDeno } from "./deno_project.ts";
import { findEsbuild } from "./esbuild.ts";
import { libraryFiles } from "./library_files.ts";
import { storedMap } from "./source_map.ts";

const OUTPUT = "module.js";
/**
 * Matches code that accesses the global object. Such code can look up any global by name. The pattern ignores
 * the entry point's own assignment to `globalThis.walraft`.
 */
const GLOBAL_OBJECT = /\bglobalThis\b(?!\.walraft=)|\bFunction\(|\beval\b|\breturn this\}\)?\(\)/;
/** Strings in `currentUser` and `ProcedureError`. Tree shaking removes them from a module that uses neither. */
const CONTRACT_2_MARKS = ["currentUser() needs the db argument", "walraft.procedure-error.v1"];

const NOT_FOUND = /Could not resolve "([^"]+)"[^]*?\n\n\s*(\S.*?):(\d+):\d+:/g;
const NO_MODULE = /No matching export in "[^"]*" for import "default"/;
const BUILT_IN: ReadonlySet<string> = new Set(builtinModules);

interface Missing {
  readonly name: string;
  readonly place: string;
}

/** A module in the form that a database stores. */
export interface BundledModule {
  /** The SHA-256 hash of the code. */
  readonly hash: string;
  readonly code: string;
  /** Source map of the code, without the sources. */
  readonly map: string;
}

/**
 * Bundles a module and its imports into one script that runs in a database. Throws an error that explains any
 * problem in the module.
 */
export async function bundleModule(path: string): Promise<BundledModule> {
  return (await buildModule(path, { listsSources: false })).module;
}

/** Like `bundleModule`, but can also list the files that the module imports, except for packages. */
export async function buildModule(
  path: string,
  { listsSources }: { readonly listsSources: boolean },
): Promise<{ readonly module: BundledModule; readonly sources: readonly string[] }> {
  const file = await Deno.realPath(path).catch((cause) => {
    throw new Error(`Cannot read the module: ${cause.message}`, { cause });
  });
  if ((await Deno.stat(file)).isDirectory) {
    throw new Error(`Cannot deploy ${path}: it is a directory; specify the file that exports the procedures`);
  }
  const directory = createTempDirectory("walraft-deploy-");
  const joined = needsDeno(file) ? `${directory}/joined.js` : undefined;
  try {
    const esbuild = await findEsbuild(dirname(file));
    if (joined !== undefined) await joinWithDeno(file, joined, esbuild);
    const bundle = { esbuild, file, source: joined ?? file, directory };
    const first = await link(bundle, { hasMore: false, setsGlobals: false, needsContract2: false });
    const parts = {
      hasMore: /\b(?:migrations|timers)\b/.test(first),
      setsGlobals: GLOBAL_OBJECT.test(first),
      needsContract2: CONTRACT_2_MARKS.some((mark) => first.includes(mark)),
    };
    const code = Object.values(parts).includes(true) ? await link(bundle, parts) : first;
    const digest = new Uint8Array(await crypto.subtle.digest("SHA-256", new TextEncoder().encode(code)));
    const map = storedMap(await Deno.readTextFile(`${directory}/${OUTPUT}.map`), directory, file);
    const inputs = !listsSources ? [] : await (joined ? denoImports(file) : linkedFiles(bundle));
    const sources = inputs.filter((each) => !each.startsWith(directory) && !each.includes("/node_modules/"));
    return { module: { hash: digest.toHex(), code, map }, sources };
  } catch (error) {
    const text = joined !== undefined && existsSync(joined) ? await Deno.readTextFile(joined) : undefined;
    throw new Error(`Cannot deploy ${path}: ${explainBundling(messageOf(error), text)}`, { cause: error });
  } finally {
    await Deno.remove(directory, { recursive: true });
  }
}

interface Bundle {
  readonly esbuild: string;
  readonly file: string;
  /** The file to link: either `file` or Deno's bundle of it. */
  readonly source: string;
  readonly directory: string;
}

/** Optional parts of the library. */
interface Parts {
  /** Whether to include support for migrations and timers. */
  readonly hasMore: boolean;
  /** Whether to define all provided globals as properties of `globalThis`. */
  readonly setsGlobals: boolean;
  /** Whether the module uses `currentUser` or `ProcedureError`, which are part of contract 2. */
  readonly needsContract2: boolean;
}

async function linkedFiles({ file, directory }: Bundle): Promise<string[]> {
  const { inputs } = JSON.parse(await Deno.readTextFile(`${directory}/meta.json`)) as { inputs: object };
  return Object.keys(inputs).map((input) => resolve(dirname(file), input));
}

/** Bundles the module together with the procedure library. */
async function link(
  { esbuild, file, source, directory }: Bundle,
  { hasMore, setsGlobals, needsContract2 }: Parts,
): Promise<string> {
  const { library, facts, globals } = libraryFiles();
  const entry = `${directory}/entry.js`;
  const output = `${directory}/${OUTPUT}`;
  await Deno.writeTextFile(
    `${directory}/set_globals.js`,
    `import * as globals from ${JSON.stringify(globals)};
    for (const [name, value] of Object.entries(globals)) {
      Object.defineProperty(globalThis, name, { value, writable: true, configurable: true });
    }`,
  );
  await Deno.writeTextFile(
    entry,
    `${setsGlobals ? `import "./set_globals.js";` : ""}
    import module from ${JSON.stringify(source)};
    import { answering } from "walraft/procedures";
    ${hasMore ? `import { moreFacts } from ${JSON.stringify(facts)};` : ""}
    globalThis.walraft = answering(module, walraftAsk, ${
      hasMore ? "moreFacts" : undefined
    }, ${needsContract2});`,
  );
  const { success, stderr } = await new Deno.Command(esbuild, {
    args: [
      entry,
      "--bundle",
      "--format=iife",
      "--platform=browser",
      "--target=es2023",
      "--minify",
      "--sourcemap=external",
      "--sources-content=false",
      "--log-level=error",
      "--color=false",
      "--loader:.sql=text",
      `--alias:walraft/procedures=${library}`,
      `--inject:${globals}`,
      `--metafile=${directory}/meta.json`,
      `--outfile=${output}`,
    ],
    cwd: dirname(file),
    stdin: "null",
  }).output();
  if (!success) throw new Error(new TextDecoder().decode(stderr).trim());
  return await Deno.readTextFile(output);
}

/**
 * Turns esbuild's output into an explanation of what is wrong with a module.
 *
 * @param joined Deno's intermediate bundle of the module, if there is one
 */
function explainBundling(message: string, joined: string | undefined): string {
  if (NO_MODULE.test(message)) return "it has no default export; add export default procedures({ … })";
  const missing = [...message.matchAll(NOT_FOUND)].map(([, name, file, line]): Missing => ({
    name: name!,
    place: joined !== undefined && file!.endsWith("/joined.js")
      ? sourceAt(joined, Number(line))
      : `${file}:${line}`,
  }));
  if (missing.length === 0) return message;
  const builtIns = missing.filter(({ name }) => name.startsWith("node:") || BUILT_IN.has(name));
  const others = missing.filter((each) => !builtIns.includes(each));
  return [
    ...others.map(({ name, place }) => `${place} imports "${name}", which was not found; is it installed?`),
    ...builtIns.map(({ name, place }) => `${place} imports "${name}", which is not available in procedures`),
    ...(builtIns.length === 0 ? [] : [
      "Procedures cannot access files, the network or processes; do that work in the calling program, or add a job",
    ]),
  ].join("\n  ");
}

/**
 * Returns the source file of a line in Deno's bundle. In the bundle, each file's code starts with a comment
 * that names the file.
 */
function sourceAt(joined: string, line: number): string {
  const above = joined.split("\n").slice(0, line).findLast((text) => text.startsWith("// "));
  return above?.slice("// ".length) ?? "the module";
}
