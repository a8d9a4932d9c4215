import { existsSync } from "node:fs";
import { dirname, relative, resolve } from "node:path";

interface SourceMap {
  readonly version: number;
  readonly sources: readonly string[];
  readonly mappings: string;
}

/** Where a piece of a line comes from: its column, then place in the list of sources, line and column there, from 0. */
type Segment = readonly [column: number, source?: number, line?: number, sourceColumn?: number];

const DIGITS = "ABCDEFGHIJKLMNOPQRSTUVWXYZabcdefghijklmnopqrstuvwxyz0123456789+/";

/**
 * A source map as a database keeps it: with the author's own files only. Those of packages take nearly all of the bytes, and the
 * others tell nobody anything.
 *
 * @param folder that the map was written into
 * @param file of the module
 */
export function storedMap(text: string, directory: string, file: string): string {
  const { version, sources, mappings } = JSON.parse(text) as SourceMap;
  const root = projectOf(file);
  const paths = sources.map((source) => resolve(directory, source));
  const own = paths.filter((path) => path.startsWith(`${root}/`) && !path.includes("/node_modules/"));
  const places = paths.map((path) => own.indexOf(path));
  return JSON.stringify({
    version,
    sources: own.map((path) => relative(dirname(file), path)),
    mappings: encode(decode(mappings).map((line) => ownOf(line, places))),
  });
}

/** The outermost folder around a file that looks like a project, else its own. */
function projectOf(file: string): string {
  let root = dirname(file);
  for (let at = root; at !== dirname(at); at = dirname(at)) {
    if (["package.json", "deno.json", "deno.jsonc", ".git"].some((name) => existsSync(`${at}/${name}`))) {
      root = at;
    }
  }
  return root;
}

/** A piece without a source ends the one before it. */
function ownOf(line: readonly Segment[], places: readonly number[]): Segment[] {
  const own: Segment[] = [];
  for (const [column, source, ...rest] of line) {
    const place = source === undefined ? -1 : places[source]!;
    if (place !== -1) own.push([column, place, ...rest]);
    else if ((own.at(-1)?.length ?? 1) > 1) own.push([column]);
  }
  return own;
}

/** All numbers but the first of each line are differences from the last of their kind. */
function decode(mappings: string): Segment[][] {
  const last = [0, 0, 0, 0];
  return mappings.split(";").map((line) => {
    last[0] = 0;
    return line.split(",").filter((part) => part !== "").map((part) => {
      const numbers: number[] = [];
      let [value, shift] = [0, 0];
      for (const character of part) {
        const digit = DIGITS.indexOf(character);
        value += (digit & 31) << shift;
        shift += 5;
        if (digit < 32) {
          const at = numbers.length;
          const difference = value & 1 ? -(value >> 1) : value >> 1;
          numbers.push(at < 4 ? last[at]! += difference : difference);
          [value, shift] = [0, 0];
        }
      }
      return numbers.slice(0, 4) as unknown as Segment;
    });
  });
}

function encode(lines: readonly (readonly Segment[])[]): string {
  const last = [0, 0, 0, 0];
  return lines.map((line) => {
    last[0] = 0;
    return line.map((segment) =>
      segment.map((number, at) => {
        const difference = number! - last[at]!;
        last[at] = number!;
        let rest = difference < 0 ? -difference << 1 | 1 : difference << 1;
        let text = "";
        do {
          text += DIGITS[(rest & 31) | (rest > 31 ? 32 : 0)];
          rest >>= 5;
        } while (rest > 0);
        return text;
      }).join("")
    ).join(",");
  }).join(";");
}
