/** The programs that a mount starts. A copy from `walraft copy-program` has its own, because an image may have none. */
import { existsSync } from "node:fs";
import { fileURLToPath } from "node:url";

const HOME = fileURLToPath(new URL(".", import.meta.url));
/** This is checked once, before anything is mounted. */
export const HAS_OWN_TOOLS: boolean = existsSync(`${HOME}tools/sh`);

export const SHELL: string = HAS_OWN_TOOLS ? `${HOME}tools/sh` : "/bin/sh";

/** Returns the words that start a program. */
export function toolCommand(name: "env" | "setpriv"): string[] {
  return HAS_OWN_TOOLS
    ? [`${HOME}lib/ld.so`, "--library-path", `${HOME}lib`, `${HOME}tools/${name}`]
    : [name];
}
