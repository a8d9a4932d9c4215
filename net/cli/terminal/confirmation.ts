import type { Input } from "./output.ts";
import { readLines } from "./read_lines.ts";

/** Reads the reply to a `[y/N]` question. */
export async function isConfirmed(input: Input): Promise<boolean> {
  for await (const line of readLines(input.bytes())) return /^y(es)?$/i.test(line.trim());
  return false;
}
