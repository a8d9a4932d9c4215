/** `deno test -A` without a path loads this module, and so runs the first tier in one process. */
import { repositoryFiles } from "../tidy/repository_files.ts";
import { resolveTmpdir } from "./real_tmpdir.ts";
import { OTHER_TIERS } from "./tiers.ts";

const ROOT = new URL("../../", import.meta.url);

if (Deno.permissions.querySync({ name: "run" }).state !== "granted") {
  throw new Error("The tests need permissions; run deno task test, or deno test -A");
}
resolveTmpdir();
// This module reads the environment, so it cannot be loaded before the check.
const { selectFiles } = await import("./jobs.ts");
console.log(`Running the first tier on one core; deno task test uses all cores.\n${OTHER_TIERS}`);
for (const file of selectFiles([...(await repositoryFiles()).keys()], [], "first")) {
  await import(new URL(file, ROOT).href);
}
// The three-node test imports wa-sqlite's JavaScript API, which would change how all other tests serialize a bigint.
Reflect.deleteProperty(BigInt.prototype, "toJSON");
