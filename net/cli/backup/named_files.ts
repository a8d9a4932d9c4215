import { withCaseSuffix } from "../../../core/base/case_suffix.ts";
import { statOf } from "./file_stream.ts";

/** Returns the names in a directory, or none if the directory does not exist. */
export async function entriesOf(directory: string): Promise<Set<string>> {
  if (await statOf(directory) === undefined) return new Set();
  return new Set(await Array.fromAsync(Deno.readDir(directory), ({ name }) => name));
}

/**
 * Returns the path for a name in a directory. The name gets a case suffix if the file system ignores case and
 * the plain path is taken by a name that differs only in case.
 * @param entries the result of `entriesOf`; it need not include paths that were created later for other names
 */
export async function pathForName(
  directory: string,
  entries: ReadonlySet<string>,
  name: string,
  extension = "",
): Promise<string> {
  const [plain, suffixed] = [name + extension, withCaseSuffix(name) + extension];
  const isPlain = entries.has(plain) ||
    (!entries.has(suffixed) && await statOf(`${directory}/${plain}`) === undefined);
  return `${directory}/${isPlain ? plain : suffixed}`;
}
