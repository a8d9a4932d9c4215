/** Finds the files on this system that a copy of the program needs. `net/mount/system/tools.ts` expects their names. */
import { existsSync } from "node:fs";
import { basename, dirname, join } from "node:path";
import { fileURLToPath } from "node:url";

const PROGRAM = "walraft.js";
/** The other files next to the program are for nodes and for `deploy`. */
const ASSET = /\.wasm$|^licenses\.txt$/;
const TOOL_DIRECTORIES = ["/usr/bin", "/bin", "/usr/local/bin"];
const USE_IMAGE = "run this command in the image from walraft service --container";

/** Returns the source of each file, by its path in the copy. */
export async function programFiles(entry: string): Promise<Map<string, string>> {
  if (Deno.build.os !== "linux" || basename(entry) !== PROGRAM) {
    throw new Error(`it needs the single executable or the npm package on Linux; ${USE_IMAGE}`);
  }
  const home = dirname(fileURLToPath(entry));
  if (existsSync(join(home, "tools"))) throw new Error(`this program is a copy itself; ${USE_IMAGE}`);
  const busybox = toolPath("busybox", "busybox-static");
  if ((await librariesOf(busybox)).length > 0) {
    throw new Error(`${busybox} is not linked statically; install busybox-static, or ${USE_IMAGE}`);
  }
  const dynamic = {
    "deno": Deno.execPath(),
    "tools/env": toolPath("env", "coreutils"),
    "tools/setpriv": toolPath("setpriv", "util-linux"),
  };
  const files = new Map([...Object.entries(dynamic), ["tools/busybox", busybox], ["tools/sh", busybox]]);
  for (const { name } of Deno.readDirSync(home)) {
    if (name === PROGRAM || ASSET.test(name)) files.set(name, join(home, name));
  }
  for (const program of Object.values(dynamic)) {
    for (const path of await librariesOf(program)) {
      files.set(`lib/${basename(path).startsWith("ld-linux") ? "ld.so" : basename(path)}`, path);
    }
  }
  if (!files.has("lib/ld.so")) throw new Error(`ldd lists no loader for ${dynamic.deno}; ${USE_IMAGE}`);
  return files;
}

function toolPath(name: string, packageName: string): string {
  const path = TOOL_DIRECTORIES.map((directory) => `${directory}/${name}`).find((each) => existsSync(each));
  if (path !== undefined) return path;
  throw new Error(
    `${name} is missing; install ${packageName}, or rebuild the image from walraft service --container`,
  );
}

/** Returns the paths of a program's libraries and its loader. A static program has none. */
async function librariesOf(program: string): Promise<string[]> {
  const ldd = new Deno.Command(toolPath("ldd", "libc-bin"), {
    args: [program],
    clearEnv: true,
    stdin: "null",
  });
  const text = new TextDecoder().decode((await ldd.output()).stdout);
  return text.match(/(?<=\s)\/\S+(?= \(0x)/g) ?? [];
}
