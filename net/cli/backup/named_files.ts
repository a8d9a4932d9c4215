import { withCaseSuffix } from "../../../core/base/case_suffix.ts";
import { statOf } from "./file_stream.ts";

/** Returns the names in a directory, or none if the directory does not exist. */
export async function entriesOf(directory: string): Promise<Set<string>> {
  if (await statOf(directory) === undefined) return new Set();
  return new Set(await Array.fromAsync(Deno.readDir(directory), ({ name }) => name));
}

/**
 * Returns the path for a name in a directory. The name gets a case suffix if the file system ignores case and another spelling already
 * has the plain path.
 *
 * @param entries from `entriesOf`; paths that were since created for other names may be missing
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
