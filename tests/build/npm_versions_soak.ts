/**
 * Runs the installation commands in `docs/getting-started.md` with each supported major version of npm. A rotating
 * run tests one command with one version.
 */
import assert from "node:assert/strict";
import { existsSync } from "node:fs";
import { rotating } from "../support/rotation.ts";
import { copyOfRepository, NewUser, versionOf } from "./new_user.ts";

const NPM_VERSIONS = ["11.21.3", "12.2.3"];
const PAGE = new URL("../../docs/getting-started.md", import.meta.url);
const IMPORT = `import { connect } from "walraft"; import { local } from "walraft/procedures";
  console.log(typeof connect, (await local().first("SELECT 42 AS a")).a);`;

/** Installs npm from the registry. Returns the user's PATH with it at the front. */
async function installNpm(user: NewUser, version: string): Promise<string> {
  const directory = `${user.directory}/npm-${version}`;
  await Deno.mkdir(directory);
  await user.run("npm", ["install", "--ignore-scripts", "--prefix", directory, `npm@${version}`], directory);
  return `${directory}/node_modules/.bin:${user.env.PATH}`;
}

async function pack(user: NewUser, copy: string, PATH: string, tarball: string): Promise<void> {
  const args = ["pack", "--silent", "--pack-destination", user.directory];
  const printed = await user.run("npm", args, copy, { PATH });
  await Deno.rename(`${user.directory}/${printed.trim().split("\n").at(-1)}`, tarball);
}

async function installEachWay(test: Deno.TestContext, npm: string): Promise<void> {
  const lines = (await Deno.readTextFile(PAGE)).matchAll(/(?:^\$ |`)npm (install [^`\n]+)/gm);
  const commands = [...lines].map(([, command]) => command!.trim());
  assert.equal(commands.length, 6);
  await using user = await NewUser.create();
  const PATH = await installNpm(user, npm);
  assert.equal(await user.run("npm", ["--version"], user.directory, { PATH }), `${npm}\n`);
  const copy = await copyOfRepository(user);
  const version = await versionOf(user, copy);
  const tarball = `${user.directory}/packed.tgz`;
  const places: Record<string, string> = {
    "git+URL": `git+file://${copy}`,
    CLONE: copy,
    "FILE.tgz": tarball,
  };
  for (const command of rotating("npm commands", commands, 1)) {
    await test.step(command, async () => {
      if (command.includes("FILE.tgz") && !existsSync(tarball)) await pack(user, copy, PATH, tarball);
      await Deno.remove(`${copy}/dist`, { recursive: true }).catch(() => {});
      const project = await Deno.makeTempDir({ dir: user.directory });
      await Deno.writeTextFile(`${project}/package.json`, "{}");
      const env = { PATH, npm_config_prefix: `${project}/global` };
      const args = command.split(/ +/).map((word) => places[word] ?? word);
      if (args.includes(tarball)) args.push("--ignore-scripts", "--offline");
      await user.run("npm", args, args.includes(".") ? copy : project, env);
      const isGlobal = args.includes("--global");
      // Import the client before running the `walraft` command. The command might build a missing client and
      // so hide an incomplete installation.
      if (!isGlobal) {
        assert.equal(
          await user.run("node", ["--input-type=module", "-e", IMPORT], project, env),
          "function 42\n",
        );
      }
      const walraft = `${project}/${isGlobal ? "global/bin" : "node_modules/.bin"}/walraft`;
      assert.equal(await user.run(walraft, ["--version"], project, env), version);
    });
  }
}

for (const npm of rotating("npm versions", NPM_VERSIONS, 1)) {
  Deno.test(
    `the documented commands install walraft with npm ${npm}`,
    { ignore: Deno.build.os !== "linux" },
    (test) => installEachWay(test, npm),
  );
}
