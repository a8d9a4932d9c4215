import { builtinModules } from "node:module";

const NOT_FOUND = /Could not resolve "([^"]+)"[^]*?\n\n\s*(\S.*?):(\d+):\d+:/g;
const NO_MODULE = /No matching export in "[^"]*" for import "default"/;
const BUILT_IN: ReadonlySet<string> = new Set(builtinModules);

interface Missing {
  readonly name: string;
  readonly place: string;
}

/**
 * Turns esbuild's output into an explanation of what is wrong with a module.
 *
 * @param joined Deno's intermediate bundle of the module, if there is one
 */
export function explainBundling(message: string, joined: string | undefined): string {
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
