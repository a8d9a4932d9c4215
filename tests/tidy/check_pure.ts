/**
 * `deno task check:pure`: checks the types of the pure folders with the options of `pure.json`, where Deno and timers
 * are unknown names. Files are listed one by one, because `deno check` cannot leave out the tests of a folder.
 */
import { isTest } from "./import_rules.ts";

const ROOT = new URL("../../", import.meta.url);
/** Each in a check of its own: a `node:` import in one folder brings Node's globals into the whole check. */
const PURE_DIRECTORIES = ["core/base", "core/raft", "core/codec", "core/archive/ltx"];

let isPure = true;
for (const directory of PURE_DIRECTORIES) {
  const names = [...Deno.readDirSync(new URL(directory, ROOT))].map((entry) => entry.name);
  const files = names.filter((name) => name.endsWith(".ts") && !isTest(name));
  const { success } = await new Deno.Command(Deno.execPath(), {
    args: [
      "check",
      "--quiet",
      "--no-lock",
      "--config",
      "tests/tidy/pure.json",
      ...files.map((name) => `${directory}/${name}`),
    ],
    cwd: ROOT,
    stdin: "null",
    stdout: "inherit",
    stderr: "inherit",
  }).output();
  isPure &&= success;
}
Deno.exit(isPure ? 0 : 1);
