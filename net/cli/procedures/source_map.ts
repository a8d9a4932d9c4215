import { existsSync } from "node:fs";
import { dirname, relative, resolve } from "node:path";

interface SourceMap {
  readonly version: number;
  readonly sources: readonly string[];
  readonly mappings: string;
}

/** One source map segment: the generated column, then the source index, line and column. All are zero-based. */
type Segment = readonly [column: number, source?: number, line?: number, sourceColumn?: number];

const DIGITS = "ABCDEFGHIJKLMNOPQRSTUVWXYZabcdefghijklmnopqrstuvwxyz0123456789+/";

/**
 * Reduces a source map to the files that the module's author wrote. Packages are omitted because they would
 * take up nearly all the space. Generated files are omitted because the author has no use for them.
 * @param directory the directory that the map was written to
 * @param file the module's path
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

/**
 * Returns the outermost ancestor directory that looks like a project root. If there is none, returns the
 * file's own directory.
 */
function projectOf(file: string): string {
  let root = dirname(file);
  for (let at = root; at !== dirname(at); at = dirname(at)) {
    if (["package.json", "deno.json", "deno.jsonc", ".git"].some((name) => existsSync(`${at}/${name}`))) {
      root = at;
    }
  }
  return root;
}

/**
 * Filters a line's segments, keeping only those that map to the module author's files. If other code follows
 * a kept segment, this function marks the boundary with a segment that has no source.
 */
function ownOf(line: readonly Segment[], places: readonly number[]): Segment[] {
  const own: Segment[] = [];
  for (const [column, source, ...rest] of line) {
    const place = source === undefined ? -1 : places[source]!;
    if (place !== -1) own.push([column, place, ...rest]);
    else if ((own.at(-1)?.length ?? 1) > 1) own.push([column]);
  }
  return own;
}

/**
 * Decodes VLQ mappings. Each number is a delta from the previous value of its field; the column resets on
 * every line.
 */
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
