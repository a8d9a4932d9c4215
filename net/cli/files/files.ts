import type { Command } from "../command.ts";

/** The commands of `walraft files`, each of which has a name of two words. */
export const FILES: readonly Command[] = [];
