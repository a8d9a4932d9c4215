/**
 * Part of `deno task check`: type-checks the pure directories with `pure.json`, which declares neither Deno nor
 * timers. Files are listed individually because `deno check` cannot exclude a directory's tests.
 */
import { readdirSync } from "node:fs";
import { isTest } from "./import_rules.ts";

const ROOT = new URL("../../", import.meta.url);
/**
 * Each directory is checked separately, because a single `node:` import makes Node's globals visible to every
 * file in the check.
 */
const PURE_DIRECTORIES = [
  "core/base",
  "core/sql_text",
  "core/raft",
  "core/codec",
  "core/archive/ltx",
];

let isPure = true;
for (const directory of PURE_DIRECTORIES) {
  const names = readdirSync(new URL(directory, ROOT), { recursive: true, encoding: "utf8" });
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
