import { deepStrictEqual, ok } from "node:assert/strict";
import { RUNTIME_VARIABLES } from "./child_environment.ts";

Deno.test("a node's child processes get the user's variables, except those that would configure Deno", async () => {
  const script = `import { spawnChild } from "${new URL("spawn_child.ts", import.meta.url)}";
    for (const name of ${JSON.stringify([...RUNTIME_VARIABLES, "HTTPS_PROXY"])}) Deno.env.set(name, "marker");
    spawnChild(["env"]).stdout.pipe(process.stdout);`;
  const { stdout } = await new Deno.Command(Deno.execPath(), { args: ["eval", script] }).output();
  deepStrictEqual(new TextDecoder().decode(stdout).match(/^\w+(?==marker$)/gm), ["HTTPS_PROXY"]);
});

Deno.test("both launchers remove the same variables", () => {
  const read = (name: string) =>
    Deno.readTextFileSync(new URL(`../../net/cli/packaging/${name}`, import.meta.url));
  ok(read("stub.sh").includes(`unset ${RUNTIME_VARIABLES.join(" ")}\n`));
  ok(read("npm_launcher.js").includes(`["${RUNTIME_VARIABLES.join('", "')}"]`));
});
