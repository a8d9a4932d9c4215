import { withCaseSuffix } from "../../../core/base/names/case_suffix.ts";
import { statOf } from "./file_stream.ts";

/** Returns the file names in a directory, or an empty set if the directory does not exist. */
export async function entriesOf(directory: string): Promise<Set<string>> {
  if (await statOf(directory) === undefined) return new Set();
  return new Set(await Array.fromAsync(Deno.readDir(directory), ({ name }) => name));
}

/**
 * Returns the path to use for `name` in a directory. On a case-insensitive file system, `shop` and `Shop`
 * would share a path. To avoid such a collision, this function adds a suffix that encodes the name's case.
 * @param entries the result of `entriesOf`. The same set can be reused after files are created for other
 * names.
 * @param concurrent the names whose files are being created at the same time
 */
export async function pathForName(
  directory: string,
  entries: ReadonlySet<string>,
  name: string,
  extension = "",
  concurrent: readonly string[] = [],
): Promise<string> {
  const [plain, suffixed] = [name + extension, withCaseSuffix(name) + extension];
  const mayCollide = concurrent.some((other) => other < name && other.toLowerCase() === name.toLowerCase());
  const isPlain = entries.has(plain) ||
    (!entries.has(suffixed) && !mayCollide && await statOf(`${directory}/${plain}`) === undefined);
  return `${directory}/${isPlain ? plain : suffixed}`;
}
