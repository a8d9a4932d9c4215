/** A user who has only Node and npm, for the installation tests. */
import assert from "node:assert/strict";
import { fileURLToPath } from "node:url";
import denoJson from "../../deno.json" with { type: "json" };
import { withoutWaitNotice } from "../support/captured_context.ts";
import { toolDirectory } from "./tool_directory.ts";

const ROOT = fileURLToPath(new URL("../../", import.meta.url));
/** Provides the system programs that npm, git and shells need. */
const SYSTEM_PATH = "/usr/bin:/bin";
/**
 * Matches the environment variables that hold the current user's directories and walraft settings. Only these
 * variables are removed, because npm may need other variables to reach a registry.
 */
const OF_THIS_USER = /^(XDG_\w+|DENO_DIR|npm_config_(cache|prefix|userconfig)|WALRAFT_\w+)$/i;
/** The maximum wait for a process to start or exit. Only a hung process takes this long. */
const WAIT_MS_MAX = 120_000;

interface Result {
  readonly code: number;
  readonly out: string;
  readonly err: string;
}

/** A user with an empty home directory, Node, npm, git and this machine's npm configuration. */
export class NewUser {
  readonly directory: string;
  readonly env: Readonly<Record<string, string>>;

  constructor(directory: string, env: Readonly<Record<string, string>>) {
    this.directory = directory;
    this.env = env;
  }

  static async create(): Promise<NewUser> {
    const directory = await Deno.realPath(await Deno.makeTempDir({ prefix: "walraft-install-" }));
    const tools = await toolDirectory(`${directory}/tools`, ["node"]);
    const npm = await run("sh", ["-c", "command -v npm"], { env: Deno.env.toObject() });
    const npmDirectory = (await Deno.realPath(npm.out.trim())).replace(/[^/]*$/, "");
    for (const name of ["npm", "npx"]) {
      await Deno.symlink(`${npmDirectory}${name}-cli.js`, `${tools}/${name}`);
    }
    const home = `${directory}/home`;
    await Deno.mkdir(home);
    const config = await run("npm", ["config", "get", "userconfig"], { env: Deno.env.toObject() });
    await Deno.symlink(config.out.trim(), `${home}/.npmrc`);
    const kept = Object.entries(Deno.env.toObject()).filter(([name]) => !OF_THIS_USER.test(name));
    return new NewUser(directory, {
      ...Object.fromEntries(kept),
      PATH: `${tools}:${SYSTEM_PATH}`,
      HOME: home,
      npm_config_audit: "false",
      npm_config_fund: "false",
      // A busy machine must not cause an election.
      WALRAFT_ELECTION_TIMEOUT: "3s",
    });
  }

  /** Runs a command and returns its stdout. Fails the test if the command fails. */
  async run(command: string, args: readonly string[], cwd: string, env = {}): Promise<string> {
    const result = await run(command, args, { cwd, env: { ...this.env, ...env } });
    assert.equal(result.code, 0, `${command} ${args.join(" ")} failed: ${result.out}${result.err}`);
    return result.out;
  }

  /** Lists the processes whose command line mentions this user's directory. */
  processes(): { readonly pid: number; readonly line: string }[] {
    return [...Deno.readDirSync("/proc")].filter(({ name }) => /^\d+$/.test(name)).flatMap(({ name }) => {
      try {
        const line = Deno.readTextFileSync(`/proc/${name}/cmdline`).replaceAll("\0", " ");
        return line.includes(this.directory) ? [{ pid: Number(name), line }] : [];
      } catch {
        return []; // The process just exited.
      }
    });
  }

  async untilAlone(): Promise<void> {
    await until(() => this.processes().length === 0, () => JSON.stringify(this.processes()));
  }

  async [Symbol.asyncDispose](): Promise<void> {
    // A failed test can leave processes running.
    for (const { pid } of this.processes()) Deno.kill(pid, "SIGKILL");
    await Deno.remove(this.directory, { recursive: true });
  }
}

export async function until(isSo: () => boolean | Promise<boolean>, found: () => string): Promise<void> {
  for (const start = Date.now(); !await isSo();) {
    assert.ok(Date.now() - start < WAIT_MS_MAX, `Timed out: ${found()}`);
    await new Promise((resolve) => setTimeout(resolve, 50));
  }
}

export async function run(
  command: string,
  args: readonly string[],
  options: { cwd?: string; env: Readonly<Record<string, string>>; input?: string },
): Promise<Result> {
  const { input = "", ...rest } = options;
  const child = new Deno.Command(command, {
    args: [...args],
    ...rest,
    clearEnv: true,
    stdin: "piped",
    stdout: "piped",
    stderr: "piped",
  }).spawn();
  const writer = child.stdin.getWriter();
  await writer.write(new TextEncoder().encode(input)).catch(() => {});
  await writer.close().catch(() => {});
  const { code, stdout, stderr } = await child.output();
  const [out = "", err = ""] = [stdout, stderr].map((bytes) => new TextDecoder().decode(bytes));
  return { code, out, err: withoutWaitNotice(err) };
}

/** Copies the current working tree into a new repository with a single commit. */
export async function copyOfRepository(user: NewUser): Promise<string> {
  const copy = `${user.directory}/walraft`;
  const { out } = await run("git", ["ls-files", "-z", "-co", "--exclude-standard"], {
    cwd: ROOT,
    env: user.env,
  });
  for (const path of out.split("\0").filter((each) => each !== "")) {
    await Deno.mkdir(`${copy}/${path}`.replace(/[^/]*$/, ""), { recursive: true });
    // Ignore errors, because Git still lists a deleted file until the deletion is committed.
    await Deno.copyFile(`${ROOT}${path}`, `${copy}/${path}`).catch(() => {});
  }
  await user.run("git", ["init", "--quiet"], copy);
  // npm clones the repository twice per installation, and compression would dominate the time of each clone.
  for (const name of ["core.compression", "pack.window"]) await user.run("git", ["config", name, "0"], copy);
  await user.run("git", ["add", "."], copy);
  const author = ["-c", "user.name=test", "-c", "user.email=test@localhost"];
  await user.run("git", [...author, "commit", "--quiet", "--message", "all files"], copy);
  return copy;
}

/** The output of `walraft --version` for a build of this repository copy. */
export async function versionOf(user: NewUser, copy: string): Promise<string> {
  const commit = await user.run("git", ["rev-parse", "HEAD"], copy);
  return `walraft ${denoJson.version}${denoJson.version.endsWith("-dev") ? `.g${commit.slice(0, 8)}` : ""}\n`;
}
