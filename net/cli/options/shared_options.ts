/** Options shared by nodes and client commands. */
import type { OptionSpec } from "./option_spec.ts";

export const CONFIG = {
  kind: "text",
  name: "config",
  value: "FILE",
  help: "JSON file with options by their names",
} as const satisfies OptionSpec;

export const TOKEN = [
  {
    kind: "text",
    name: "token",
    value: "TEXT",
    help: "token of the HTTP API (visible in process lists: prefer a file)",
  },
  { kind: "text", name: "token-file", value: "FILE", help: "file that holds the token" },
] as const satisfies readonly OptionSpec[];
