/** The parts of a machine that `install` uses. Tests substitute a directory and scripted programs. */
import { setTimeout } from "node:timers/promises";
import type { HostPort } from "../../common/host_port.ts";
import type { Owner } from "../certs/placed_files.ts";

export const USER = "walraft";

export interface Machine {
  /** The prefix of system paths, which is empty on a real machine. */
  readonly root: string;
  /** Runs a program. `text` is its output, or its error output if it fails. A missing program has code 127. */
  run(program: string, ...args: string[]): Promise<{ readonly code: number; readonly text: string }>;
  isListening(address: HostPort): Promise<boolean>;
  sleep(ms: number): Promise<void>;
}

export const NOT_FOUND = 127;

export const THIS_MACHINE: Machine = {
  root: "",
  async run(program, ...args) {
    // After `su`, the PATH can lack the administrator's programs.
    const env = { PATH: `${Deno.env.get("PATH") ?? "/usr/bin:/bin"}:/usr/sbin:/sbin` };
    try {
      const { code, stdout, stderr } = await new Deno.Command(program, { args, env }).output();
      return { code, text: new TextDecoder().decode(code === 0 ? stdout : stderr).trim() };
    } catch (error) {
      if (error instanceof Deno.errors.NotFound) return { code: NOT_FOUND, text: "it is not installed" };
      throw error;
    }
  },
  async isListening({ host, port }) {
    const socket = await Deno.connect({ hostname: host, port }).catch(() => undefined);
    socket?.close();
    return socket !== undefined;
  },
  sleep: (ms) => setTimeout(ms),
};

/** Returns a program's output, and throws if it fails. */
export async function mustRun(machine: Machine, program: string, ...args: string[]): Promise<string> {
  const { code, text } = await machine.run(program, ...args);
  if (code === 0) return text;
  throw new Error(`Cannot run ${[program, ...args].join(" ")}: ${text}; fix the cause, and install again`);
}

export async function serviceUser(machine: Machine): Promise<Owner & { readonly home: string } | undefined> {
  const { code, text } = await machine.run("getent", "passwd", USER);
  const [, , uid, gid, , home = ""] = text.split(":");
  return code === 0 ? { uid: Number(uid), gid: Number(gid), home } : undefined;
}

export async function isRunning(machine: Machine): Promise<boolean> {
  return (await machine.run("systemctl", "is-active", "walraft")).code === 0;
}
