import { constants } from "node:os";
import { sleepUntil } from "../../core/base/async/sleep.ts";
import type { Milliseconds } from "../../core/base/ids.ts";
import type { Clock } from "../../core/base/ports.ts";
import { messageOf } from "../../core/base/thrown.ts";
import { callerEnvironment } from "./caller_environment.ts";
import type { CommandUser } from "./command_user.ts";
import { Descriptor } from "./system/descriptor.ts";
import { cString, libc, Open, toRaw } from "./system/libc.ts";
import { discardUserSignal, onSignal, type Signal } from "./system/signals.ts";
import { spawnInSession } from "./system/spawn.ts";
import { SHELL } from "./system/tools.ts";

const PR_SET_CHILD_SUBREAPER = 36;
const WNOHANG = 1;
const X_OK = 1;

/** Terminals and service managers send these signals to every process. */
const GROUP_SIGNALS = ["SIGINT", "SIGTERM", "SIGQUIT", "SIGWINCH"] as const;
/** These usually ask a server to reload, and would kill its workers. */
const PROCESS_SIGNALS = ["SIGHUP", "SIGUSR1", "SIGUSR2"] as const;

/** Reads a process group's ID, and kills the group when the input closes, as it does if the mount is killed. */
const WATCHDOG = 'trap "" HUP INT TERM; read group || exit; read end; kill -KILL "-$group" 2>/dev/null';

/** Returns the path of a program that this process can run. It may be in the mount. */
export async function findProgram(program: string): Promise<string | undefined> {
  const directories = (Deno.env.get("PATH") ?? "/bin:/usr/bin").split(":");
  const paths = program.includes("/")
    ? [program]
    : directories.map((directory) => `${directory || "."}/${program}`);
  for (const path of paths) if (await libc.accessLater(cString(toRaw(path)), X_OK) === 0) return path;
}

/** Throws unless the program exists, so that a standby does not find out during a takeover. */
export async function requireProgram(program: string): Promise<void> {
  if (await findProgram(program) !== undefined) return;
  throw new Error(`Cannot run ${program}: it is missing or not executable; check its name and PATH`);
}

/** The application, in a process group that never outlives the mount. A process can supervise only one. */
export class SupervisedCommand {
  readonly #pid: number;
  readonly #watchdog: number;
  readonly #exited = Promise.withResolvers<number>();
  #hasExited = false;
  #isTerminating = false;
  #isKilled = false;

  /** @param directory the working directory, if it must be entered again because the mount now covers it */
  static async start(
    command: readonly string[],
    directory: string | undefined,
    user: CommandUser | undefined,
  ): Promise<SupervisedCommand> {
    // Orphans must be reaped here, or a container without an init process would keep them in the group.
    libc.prctl(PR_SET_CHILD_SUBREAPER, 1n);
    const [input, lifeline] = Descriptor.pair(Open.CLOEXEC);
    try {
      const watchdog = await spawnInSession([toRaw(SHELL), "-c", WATCHDOG], { environment: [], input });
      const launch = { words: command.map(toRaw), environment: callerEnvironment() };
      const { words, environment } = user?.wrap(launch) ?? launch;
      user?.claimOutputPipes();
      // A signal that a standby received would kill the starting command.
      discardUserSignal();
      const pid = await spawnInSession(words, { environment, directory: directory && toRaw(directory) });
      const line = new TextEncoder().encode(`${pid}\n`);
      libc.write(lifeline.number, line, BigInt(line.length));
      return new SupervisedCommand(pid, watchdog);
    } catch (cause) {
      throw new Error(`Cannot run ${command[0]}: ${messageOf(cause)}`, { cause });
    } finally {
      input.close();
    }
  }

  constructor(pid: number, watchdog: number) {
    this.#pid = pid;
    this.#watchdog = watchdog;
    for (const signal of GROUP_SIGNALS) onSignal(signal, () => this.signal(signal));
    for (const signal of PROCESS_SIGNALS) {
      onSignal(signal, () => {
        if (!this.#hasExited) libc.kill(pid, constants.signals[signal]);
      });
    }
    // Ctrl-Z would stop only the mount, and cost it the lease.
    onSignal("SIGTSTP", () => {});
    Deno.addSignalListener("SIGCHLD", () => this.#reap());
    this.#reap();
  }

  /** Resolves with the exit code, or with 128 plus the signal's number, as in a shell. */
  get exited(): Promise<number> {
    return this.#exited.promise;
  }

  /** Signals the whole process group. */
  signal(signal: Signal): void {
    this.#isTerminating ||= signal === "SIGTERM";
    if (!this.#isKilled) libc.kill(-this.#pid, constants.signals[signal]);
  }

  /** Terminates the processes that remain in the group, and kills them after the grace period. */
  async stop(clock: Pick<Clock, "after" | "nowMs">, graceMs: Milliseconds): Promise<"stopped" | "killed"> {
    if (!this.#isTerminating) this.signal("SIGTERM");
    const isGone = (): boolean => this.#isKilled || libc.kill(-this.#pid, 0) < 0;
    await sleepUntil(clock, isGone, clock.nowMs() + graceMs);
    if (this.#isKilled) return "stopped";
    const outcome = isGone() ? "stopped" : "killed";
    this.signal("SIGKILL");
    this.#isKilled = true;
    libc.kill(this.#watchdog, constants.signals.SIGKILL);
    return outcome;
  }

  #reap(): void {
    const status = new Int32Array(1);
    while (true) {
      const pid = libc.waitpid(-1, status, WNOHANG);
      if (pid <= 0) return;
      if (pid !== this.#pid) continue;
      const signal = status[0]! & 0x7f;
      this.#hasExited = true;
      this.#exited.resolve(signal === 0 ? status[0]! >> 8 : 128 + signal);
    }
  }
}
