/** Runs the examples of the tutorial and the README as a new user would, with the installed package. */
import { ok } from "node:assert/strict";
import config from "../../deno.json" with { type: "json" };
import { lacksFuse } from "../mount/mount_process.ts";
import { freePorts } from "../support/free_ports.ts";
import { manualSection } from "../support/manual_section.ts";
import { NewUser } from "./new_user.ts";
import { sharedPackage } from "./shared_builds.ts";

const read = (path: string): string => Deno.readTextFileSync(new URL(`../../${path}`, import.meta.url));

/**
 * Converts a page's code blocks to shell commands, in order. An `sh` block is used as is. A `ts` or `js` block
 * becomes a command that saves the code to a file. The block's first line gives the file name.
 */
function commandsOf(page: string): string[] {
  return [...page.matchAll(/^```(sh|ts|js)\n(.*?)^```/gms)].map(([, language, text = ""]) =>
    language === "sh" ? text : `cat > ${/^\/\/ (\S+)/.exec(text)?.[1]} <<'END'\n${text}END\n`
  );
}

Deno.test(
  "the examples for getting started, mounts and testing, and those in README.md, work",
  { ignore: await lacksFuse() },
  async () => {
    await using user = await NewUser.create();
    const [prefix, project] = [`${user.directory}/global`, `${user.directory}/project`];
    const port = freePorts(8);
    const env = {
      PATH: `${prefix}/bin:${user.env.PATH}`,
      npm_config_prefix: prefix,
      WALRAFT_HTTP_PORT: String(port),
      WALRAFT_RAFT_PORT: String(port + 3),
      WALRAFT_URL: `http://127.0.0.1:${port}`,
    };
    await Deno.mkdir(project);
    await user.run(
      "npm",
      ["install", "--global", "--ignore-scripts", await sharedPackage()],
      project,
      env,
    );

    // The README's examples need the tutorial's cluster. Run them just before the tutorial's last block,
    // which stops the cluster.
    const tutorial = commandsOf(read("docs/getting-started.md"));
    const readme = commandsOf(read("README.md"));
    ok(readme.length > 0, "the README has no examples");
    const takeover = commandsOf(manualSection("mount.md", "Try a takeover"));
    const testing = [
      ...commandsOf(manualSection("typescript.md", "Testing an application")),
      `'${Deno.execPath()}' test -A --no-check local.test.mjs`,
    ];
    // An adapter finds its ORM only if the project has a copy of the package, not a link to it.
    const kysely = config.imports.kysely.slice("npm:".length);
    const adapter = `npm install --ignore-scripts ${kysely}\nnode -e 'import("walraft/kysely")'`;
    const script = [
      ...tutorial.slice(0, -1),
      adapter,
      ...takeover,
      ...readme,
      ...tutorial.slice(-1),
      "wait",
      ...testing,
    ]
      .join("\n")
      .replaceAll(":4009", `:${port + 6}`).replaceAll(":7009", `:${port + 7}`)
      .replace(/\b400([123])\b/g, (_, node) => String(port + Number(node) - 1));
    const printed = await user.run("timeout", ["600", "bash", "-ec", script], project, env);

    const notes = "1: Hello from the shell\n2: Hello from curl\n3: Hello from TypeScript\n";
    ok(printed.includes(notes), printed);
    ok(/1234$/m.test(printed), printed);
    ok(printed.includes('"rows":[[42]]'), printed);
    ok(printed.includes("Oslo 709037"), printed);
    ok(/a note needs a body[^]*a note gets an ID/.test(printed), printed);
    await user.untilAlone();
  },
);
