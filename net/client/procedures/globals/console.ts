import { describe } from "./describe.ts";

declare const walraftPrint: (line: string) => void;

/** Sends a line of output to the procedure's caller. */
const print = (...values: readonly unknown[]): void =>
  walraftPrint(values.map((value) => typeof value === "string" ? value : describe(value)).join(" "));
const ignore = (): void => {};

export const console = {
  debug: print,
  dir: print,
  error: print,
  group: print,
  groupEnd: ignore,
  info: print,
  log: print,
  table: print,
  time: ignore,
  timeEnd: ignore,
  trace: print,
  warn: print,
};
