/** Saves the files and runs the commands of docs/tutorial.md in order, as a user who has installed walraft. */
import { ok } from "node:assert/strict";
import process from "node:process";
import { fileURLToPath } from "node:url";
import { NewUser, until } from "../build/new_user.ts";
import { sharedPackage } from "../build/shared_builds.ts";
import { freePorts } from "../support/free_ports.ts";

const ROOT = fileURLToPath(new URL("../../", import.meta.url));
/** Matches a code block. A block that is not a command is a file, and the preceding text ends with its name. */
const BLOCK = /(?:`(?<file>[^`\s]+)`:\n\n)?^```(?<language>\w+)\n(?<text>.*?)^```/gms;

interface Block {
  readonly file: string | undefined;
  readonly language: string;
  readonly text: string;
}

/** A command that runs in its own terminal until it is interrupted. */
class Terminal {
  output = "";
  hasExited = false;
  readonly #child: Deno.ChildProcess;
  readonly #ended: Promise<number>;

  constructor(command: string, cwd: string, env: Record<string, string>) {
    // setsid gives the command its own process group, as a terminal does.
    const args = ["bash", "-c", `exec ${command.trim()} 2>&1`];
    const pipes = { stdin: "piped", stdout: "piped" } as const;
    this.#child = new Deno.Command("setsid", { args, cwd, env, clearEnv: true, ...pipes }).spawn();
    this.#ended = this.#follow();
  }

  async #follow(): Promise<number> {
    for await (const text of this.#child.stdout.pipeThrough(new TextDecoderStream())) this.output += text;
    const { code } = await this.#child.status;
    this.hasExited = true;
    await this.#child.stdin.close().catch(() => {});
    return code;
  }

  /** Sends a signal to the process group, as Ctrl-C does, and returns the exit code. */
  interrupt(signal = "SIGINT"): Promise<number> {
    if (!this.hasExited) process.kill(-this.#child.pid, signal);
    return this.#ended;
  }
}

export class TutorialReader {
  readonly project: string;
  /** The blocks that have not been used yet. */
  readonly remaining: Block[];
  readonly #user: NewUser;
  readonly #env: Record<string, string>;
  readonly #terminals: Terminal[] = [];

  constructor(user: NewUser, tutorial: string) {
    const port = freePorts(7);
    const text = tutorial.replace(/:400([123])\b/g, (_, node) => `:${port + Number(node) - 1}`)
      .replaceAll(":8000", `:${port + 6}`);
    this.remaining = [...text.matchAll(BLOCK)].map(({ groups }) => groups as unknown as Block);
    this.project = `${user.directory}/project`;
    this.#user = user;
    this.#env = {
      ...user.env,
      PATH: `${user.directory}/global/bin:${user.env.PATH}`,
      npm_config_prefix: `${user.directory}/global`,
      WALRAFT_URL: `http://127.0.0.1:${port}`,
      WALRAFT_HTTP: `127.0.0.1:${port}`,
      WALRAFT_RAFT: `127.0.0.1:${port + 3}`,
      WALRAFT_HTTP_PORT: String(port),
      WALRAFT_RAFT_PORT: String(port + 3),
    };
  }

  /** @param sequel the text of a recipe that continues the tutorial */
  static async create(sequel = ""): Promise<TutorialReader> {
    const tutorial = await Deno.readTextFile(`${ROOT}docs/tutorial.md`);
    return new TutorialReader(await NewUser.create(), tutorial + sequel);
  }

  /** Installs the package globally, and runs walraft once so that it downloads Deno. */
  async install(): Promise<void> {
    await Deno.mkdir(this.project);
    await this.#shell(`npm install --global --ignore-scripts '${await sharedPackage()}'; walraft --version`);
  }

  /** Runs the next command block, which must start with `start`, and returns its output. */
  async run(start: string, placeholders: Record<string, string> = {}): Promise<string> {
    const commands = (await this.#next(start)).replace(/\b[A-Z]+\b/g, (word) => placeholders[word] ?? word);
    // Later commands run in the same terminal, so they inherit exported variables.
    for (const [, name, value] of commands.matchAll(/^export (\w+)=(\S+)$/gm)) this.#env[name!] = value!;
    return await this.#shell(commands);
  }

  /** Starts the next command in its own terminal, and waits until its output matches `ready`. */
  async start(start: string, ready: RegExp): Promise<Terminal> {
    const terminal = new Terminal(await this.#next(start), this.project, this.#env);
    this.#terminals.push(terminal);
    await until(() => terminal.hasExited || ready.test(terminal.output), () => terminal.output);
    ok(!terminal.hasExited, terminal.output);
    return terminal;
  }

  /** Saves the files that precede the next command block, and returns that block's text. */
  async #next(start: string): Promise<string> {
    for (;;) {
      const block = this.remaining.shift();
      ok(block !== undefined, `The tutorial has no more commands, but "${start}" was expected`);
      if (block.language === "sh") {
        ok(block.text.startsWith(start), `Expected "${start}", but the next command is ${block.text}`);
        return block.text;
      }
      ok(block.file !== undefined, `The tutorial gives no file name for ${block.text}`);
      await Deno.writeTextFile(`${this.project}/${block.file}`, block.text);
    }
  }

  #shell(commands: string): Promise<string> {
    return this.#user.run("timeout", ["600", "bash", "-ec", commands], this.project, this.#env);
  }

  async [Symbol.asyncDispose](): Promise<void> {
    for (const terminal of this.#terminals) await terminal.interrupt("SIGKILL");
    await this.#user[Symbol.asyncDispose]();
  }
}
