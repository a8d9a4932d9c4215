/** Runs `walraft mount` as a process, with the permissions that its launchers grant. */
import { fail } from "node:assert/strict";
import { existsSync } from "node:fs";
import { fileURLToPath } from "node:url";
import { PERMISSIONS, V8_FLAGS } from "../../net/cli/self_command.ts";
import { eventually, PRESENT_PROGRAM, type ProcessCluster } from "../cluster/process_cluster.ts";
import { trialOptions } from "../guards/switches.ts";
import { isMissing, skipsTests } from "../support/installed_program.ts";
import type { Fault } from "./faulty_mount.ts";

const FAULTY_PROGRAM = fileURLToPath(new URL("faulty_mount.ts", import.meta.url));
const RUN = [Deno.execPath(), "run", ...PERMISSIONS, V8_FLAGS, "--allow-ffi", ...trialOptions()];
export const MOUNT_LAUNCHER = [...RUN, PRESENT_PROGRAM];

/** Whether to skip the tests that need a real mount. */
export async function lacksFuse() {
  if (Deno.build.os !== "linux") return true;
  if (!existsSync("/dev/fuse")) return skipsTests('/dev/fuse does not exist; run "modprobe fuse"');
  return await isMissing("fusermount3", { command: "apt-get install fuse3" }) ||
    await isMissing("sqlite3", { command: "apt-get install sqlite3", version: /^3/ });
}

/** Runs another command against the cluster, and returns its output. Fails unless it succeeds. */
export async function walraft(cluster: ProcessCluster, ...args: readonly string[]): Promise<string> {
  const [program, ...leading] = MOUNT_LAUNCHER;
  const env = { WALRAFT_URL: cluster.running.map(({ url }) => url).join() };
  const output = await new Deno.Command(program!, { args: [...leading, ...args], env }).output();
  const decoder = new TextDecoder();
  if (!output.success) fail(`walraft ${args.join(" ")} failed:\n${decoder.decode(output.stderr)}`);
  return decoder.decode(output.stdout);
}

export interface MountSettings {
  /** The directory's name next to the nodes' directories. The default is the database's name. */
  readonly directory?: string;
  /** The replicated file's path in the directory. The default is `app.db`. */
  readonly name?: string;
  /** Whether the database stores the directory's files, in which case no file is named. */
  readonly isFilesOnly?: boolean;
  readonly args?: readonly string[];
  readonly env?: Record<string, string>;
  readonly cwd?: string;
  readonly isFaulty?: boolean;
  /** The program and its leading arguments. */
  readonly launcher?: readonly string[];
}

/** Unless a test passes its own `--files`, a mount with a named database keeps all other files local. */
function directoryOptions(database: string, name: string, { isFilesOnly, args = [] }: MountSettings) {
  if (isFilesOnly) return [`--files=${database}`];
  const hasFiles = args.some((arg) => arg.startsWith("--files"));
  return [`--replicate=${name}=${database}`, ...hasFiles ? [] : [`--files=${database}-files`, "--exclude=*"]];
}

/** A mount that replicates one file. */
export class MountProcess {
  readonly directory: string;
  readonly file: string;
  readonly pid: number;
  log = "";
  readonly #child: Deno.ChildProcess;
  readonly #code: Promise<number>;
  #hasExited = false;
  #hasEnded = false;

  static async start(cluster: ProcessCluster, database: string, settings: MountSettings = {}) {
    const mount = new MountProcess(cluster, database, settings);
    await mount.logged(/Mounted/);
    return mount;
  }

  constructor(readonly cluster: ProcessCluster, readonly database: string, settings: MountSettings = {}) {
    this.directory = `${cluster.directory}/${settings.directory ?? database}`;
    const { name = "app.db" } = settings;
    this.file = `${this.directory}/${name}`;
    this.fault = "";
    const [program, ...leading] = settings.launcher ??
      (settings.isFaulty ? [...RUN, FAULTY_PROGRAM] : MOUNT_LAUNCHER);
    const urls = cluster.nodes.map(({ url }) => url).join();
    this.#child = new Deno.Command(program!, {
      args: [
        ...leading,
        "mount",
        this.directory,
        ...directoryOptions(database, name, settings),
        `--url=${urls}`,
        ...settings.args ?? [],
      ],
      env: { FAULT_FILE: `${this.directory}.fault`, ...settings.env },
      cwd: settings.cwd ?? Deno.cwd(),
      stdin: "null",
      stdout: "piped",
      stderr: "piped",
    }).spawn();
    this.pid = this.#child.pid;
    this.#code = this.#watch();
  }

  /** The exit code, once the command's processes have also closed their output. A mount that hangs is killed. */
  get ended(): Promise<number> {
    return eventually("the mount ends", () => Promise.resolve(this.#hasEnded)).then(() => this.#code, () => {
      this.signal("SIGKILL");
      fail(`The mount did not end:\n${this.log}`);
    });
  }

  set fault(fault: Fault) {
    Deno.writeTextFileSync(`${this.directory}.fault`, fault);
  }

  async logged(pattern: RegExp) {
    await eventually(
      `the mount logs ${pattern}`,
      () => Promise.resolve(pattern.test(this.log) || this.#hasEnded),
    );
    return pattern.exec(this.log) ?? fail(`The mount exited before it logged ${pattern}:\n${this.log}`);
  }

  /** Runs a query in the cluster, and formats the rows as the sqlite3 shell does. */
  async stored(sql: string): Promise<string> {
    const { body } = await this.cluster.running[0]!.request("POST", `/v1/databases/${this.database}/query`, {
      sql,
    });
    return body.rows?.map((row: unknown[]) => row.join("|")).join("\n") ?? fail(JSON.stringify(body));
  }

  signal(signal: Deno.Signal) {
    if (!this.#hasExited) this.#child.kill(signal);
  }

  stop(signal: Deno.Signal = "SIGTERM") {
    this.signal("SIGCONT");
    this.signal(signal);
    return this.ended;
  }

  async [Symbol.asyncDispose]() {
    await this.stop();
    // A killed mount stays attached.
    await new Deno.Command("fusermount3", { args: ["-uzq", this.directory] }).output();
  }

  async #watch() {
    const collected = [this.#child.stdout, this.#child.stderr].map(async (stream) => {
      for await (const text of stream.pipeThrough(new TextDecoderStream())) this.log += text;
    });
    const { code } = await this.#child.status;
    this.#hasExited = true;
    await Promise.all(collected);
    this.#hasEnded = true;
    return code;
  }
}
