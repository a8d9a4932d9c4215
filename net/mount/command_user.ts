import { messageOf } from "../../core/base/thrown.ts";
import type { MountDirectory } from "./mount_directory.ts";
import type { UserOption } from "./mount_options.ts";
import { findAccount, findGroup } from "./system/accounts.ts";
import { Descriptor } from "./system/descriptor.ts";
import { libc, type RawText, SystemError, toRaw } from "./system/libc.ts";
import { HAS_OWN_TOOLS, SHELL, toolCommand } from "./system/tools.ts";

const OUTPUTS = [new Descriptor(1), new Descriptor(2)];

/** A program and the environment in which it starts. */
export interface Launch {
  readonly words: readonly RawText[];
  readonly environment: readonly RawText[];
}

/** The user of `--user`. `posix_spawn` cannot change users, so `setpriv` does, and then becomes the command. */
export class CommandUser {
  readonly #uid: number;
  readonly #gid: number;
  readonly #groups: readonly number[];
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

  /** Throws unless a program can be started as this user, so that a standby does not find out during a takeover. */
  async check(): Promise<void> {
    const [program = "", ...args] = [...this.#prefix(), SHELL, "-c", ":"];
    const problem = await Promise.try(() =>
      new Deno.Command(program, { args, stdin: "null", cwd: "/" }).output()
    ).then(
      ({ success, stderr }) =>
        success
          ? undefined
          : `${
            new TextDecoder().decode(stderr).trim()
          }; the mount needs the capabilities SETUID, SETGID and SETPCAP`,
      (error) => `${messageOf(error)}; install setpriv from util-linux`,
    );
    if (problem !== undefined) throw new Error(`Cannot run a command as user ${this.#uid}: ${problem}`);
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

  /** Without `--no-new-privs`, a set-user-ID program would become root again. */
  #prefix(): string[] {
    const ids = [`--reuid=${this.#uid}`, `--regid=${this.#gid}`, `--groups=${this.#groups.join()}`];
    return [
      ...toolCommand("setpriv"),
      ...ids,
      "--inh-caps=-all",
      "--bounding-set=-all",
      "--no-new-privs",
      "--",
    ];
  }
}

function unknown(kind: "user" | "group", name: string): Error {
  return new Error(
    `Cannot use --user: this system has no ${kind} "${name}"; pass numbers, as in --user 1000:1000`,
  );
}
