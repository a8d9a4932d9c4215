import { statSync } from "node:fs";
import { messageOf } from "../../core/base/thrown.ts";
import type { MountDirectory } from "./mount_directory.ts";
import type { MountContext, MountOptions, UserOption } from "./mount_options.ts";
import { findProgram } from "./supervised_command.ts";
import { findAccount, findGroup } from "./system/accounts.ts";
import { Descriptor, readProcFile } from "./system/descriptor.ts";
import { libc, type RawText, SystemError, toRaw } from "./system/libc.ts";
import { HAS_OWN_TOOLS, SHELL, toolCommand } from "./system/tools.ts";

const OUTPUTS = [new Descriptor(1), new Descriptor(2)];
const GROUP_READ = 0o040;

/** A program and the environment in which it starts. */
export interface Launch {
  readonly words: readonly RawText[];
  readonly environment: readonly RawText[];
}

/** The user of `--user`. `posix_spawn` cannot change users, so `setpriv` does, and then becomes the command. */
export class CommandUser {
  readonly #uid: number;
  readonly #gid: number;
  #groups: readonly number[];
  /**
   * Linux does not start a program whose file capabilities are outside the bounding set. If this is set, that set
   * stays, and a second `setpriv` without capabilities starts the command. Otherwise, the set is emptied, and the first
   * `setpriv` starts the command, which also works for a program that only root can reach.
   */
  #allowsFileCapabilities = false;
  /** Replaces the environment's entries that describe root, as they do in a container or after `sudo`. */
  readonly #replacements: ReadonlyMap<RawText, readonly RawText[]>;

  /** A number needs no account. Its default group is the same number, because root's group could read secrets. */
  constructor({ user, group }: UserOption) {
    if (libc.geteuid() !== 0) {
      throw new Error(
        `Cannot use --user: this mount runs as user ${libc.geteuid()}; run it as root, or omit the option`,
      );
    }
    const account = findAccount(user);
    const uid = account?.uid ?? user;
    if (typeof uid === "string") throw unknown("user", uid);
    const gid = typeof group === "string" ? findGroup(group) : group ?? account?.gid ?? uid;
    if (gid === undefined) throw unknown("group", `${group}`);
    this.#uid = uid;
    this.#gid = gid;
    this.#groups = [gid, ...account?.groups.filter((each) => each !== account.gid && each !== gid) ?? []];
    this.#replacements = new Map([
      ["HOME=/root", [`HOME=${account?.home || "/"}`]],
      ["USER=root", account ? [`USER=${account.name}`] : []],
      ["LOGNAME=root", account ? [`LOGNAME=${account.name}`] : []],
    ]);
  }

  /**
   * Chooses the command's groups and the way to start it. Throws unless a program can be started as this user, so that
   * a standby does not find out during a takeover. Call it before anything is mounted.
   */
  async prepare(
    { command: [program], tokenFile }: MountOptions,
    report: MountContext["report"],
  ): Promise<void> {
    const problem = await this.#problemOf(":");
    if (problem !== undefined) throw new Error(`Cannot run a command as user ${this.#uid}: ${problem}`);
    if (program === undefined) return;
    await this.#keepAddedGroups(tokenFile?.path, report);
    // A program that is missing now may be among the files that the mount downloads.
    const path = await findProgram(program) ?? SHELL;
    this.#allowsFileCapabilities = true;
    this.#allowsFileCapabilities = await this.#problemOf('test -x "$0"', path) === undefined;
  }

  /** Keeps the groups that a container runtime or a service manager gave the mount, unless they expose its token. */
  async #keepAddedGroups(tokenPath: string | undefined, report: MountContext["report"]): Promise<void> {
    const own = this.#groups;
    const found = tokenPath === undefined ? undefined : statSync(tokenPath, { throwIfNoEntry: false });
    // The mount has emptied a pipe, and opening it again could block.
    const token = found?.isFile() ? found : undefined;
    const readsToken = async (groups: readonly number[]): Promise<boolean> =>
      token !== undefined && await this.#problemOf(': < "$0"', tokenPath, groups) === undefined;
    const isExposed = await readsToken(own);
    for (const group of addedGroups().filter((each) => !own.includes(each))) {
      const groups = [...this.#groups, group];
      // An ACL or a directory's mode can also give a group access.
      if (token?.gid === group && token.mode & GROUP_READ || !isExposed && await readsToken(groups)) {
        report(`The command does not get the group ${group}, because that group can read ${tokenPath}`);
      } else if (await this.#problemOf(":", "", groups) === undefined) {
        // The check fails for a group that this user namespace does not map.
        this.#groups = groups;
      }
    }
    if (!isExposed) return;
    report(
      `Warning: the command's user ${this.#uid} can read the mount's token in ${tokenPath}. Make that file readable ` +
        "only by root. In Kubernetes, remove fsGroup, or give it a group that the user does not have",
    );
  }

  /** Runs a shell command as this user, with the argument in `$0`. Returns undefined if it succeeds. */
  #problemOf(script: string, argument = "", groups = this.#groups): Promise<string | undefined> {
    const [program = "", ...args] = [...this.#prefix(groups), SHELL, "-c", script, argument];
    return Promise.try(() => new Deno.Command(program, { args, stdin: "null" }).output()).then(
      ({ success, stderr }) =>
        success
          ? undefined
          : `${
            new TextDecoder().decode(stderr).trim()
          }; the mount needs the capabilities SETUID, SETGID and SETPCAP`,
      (error) => `${messageOf(error)}; install setpriv from util-linux`,
    );
  }

  /** Gives the user an empty directory that belongs to root, such as a new volume. */
  claimIfNew({ descriptor }: MountDirectory): void {
    const isEmpty = descriptor.list().every(({ name }) => [".", "..", "lost+found"].includes(name));
    if (isEmpty && descriptor.status().uid === 0) descriptor.chown(this.#uid, this.#gid);
  }

  /**
   * Lets the user open `/dev/stdout` and `/dev/stderr` if they are anonymous pipes, as in a container. A file or a
   * terminal outlives the command, and the input may be a script that root is running, so those keep their owner.
   */
  claimOutputPipes(): void {
    for (const output of OUTPUTS) {
      try {
        if (output.readLink(output.path).toString().startsWith("pipe:")) output.chown(this.#uid, -1);
      } catch (error) {
        // SELinux may forbid the change. The command can still write to the descriptors that it inherits.
        if (!(error instanceof SystemError)) throw error;
      }
    }
  }

  wrap({ words, environment }: Launch): Launch {
    const own = environment.flatMap((entry) => this.#replacements.get(entry) ?? entry);
    // The image's libraries may not work in a copy of setpriv, so these variables are set after it has run.
    const loader = HAS_OWN_TOOLS ? own.filter((entry) => /^LD_(PRELOAD|AUDIT)=/.test(entry)) : [];
    const setLoader = loader.length === 0 ? [] : [toRaw(SHELL.replace(/sh$/, "busybox")), "env", ...loader];
    return {
      words: [...this.#prefix().map(toRaw), ...setLoader, ...words],
      environment: own.filter((entry) => !loader.includes(entry)),
    };
  }

  /**
   * Without `--no-new-privs`, a set-user-ID program would become root again. That option still lets a program keep
   * those of its file capabilities that `setpriv` itself has, so one of two further steps is needed.
   */
  #prefix(groups = this.#groups): string[] {
    const setpriv = toolCommand("setpriv");
    const ids = [`--reuid=${this.#uid}`, `--regid=${this.#gid}`, `--groups=${groups.join()}`];
    const rest = this.#allowsFileCapabilities
      ? ["--", ...setpriv, "--no-new-privs"]
      : ["--bounding-set=-all"];
    return [...setpriv, ...ids, "--inh-caps=-all", "--no-new-privs", ...rest, "--"];
  }
}

/** Returns this process's supplementary groups, without those that root has in any case. */
function addedGroups(): number[] {
  const ofRoot = [0, ...findAccount(0)?.groups ?? []];
  const listed = /^Groups:(.*)/m.exec(readProcFile("/proc/self/status"))?.[1]?.match(/\d+/g) ?? [];
  return [...new Set(listed.map(Number))].filter((group) => !ofRoot.includes(group));
}

function unknown(kind: "user" | "group", name: string): Error {
  return new Error(
    `Cannot use --user: this system has no ${kind} "${name}"; pass numbers, as in --user 1000:1000`,
  );
}
