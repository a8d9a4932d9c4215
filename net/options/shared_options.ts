/** Options shared by nodes and client commands. */
import type { OptionSpec } from "./option_spec.ts";

export const CONFIG = {
  kind: "text",
  name: "config",
  value: "FILE",
  help: "JSON file of options, keyed by flag name",
} as const satisfies OptionSpec;

export const TOKEN = [
  {
    kind: "text",
    name: "token",
    value: "TEXT",
    help: "access token; visible in process lists, so prefer --token-file",
  },
  { kind: "text", name: "token-file", value: "FILE", help: "file containing the access token" },
] as const satisfies readonly OptionSpec[];

/** Off by default, because outside EC2 the metadata address may be unreachable or belong to another service. */
export const INSTANCE_ROLE = {
  kind: "boolean",
  name: "archive-instance-role",
  default: false,
  help: "use the EC2 instance role for an S3 archive if no other credentials are configured",
} as const satisfies OptionSpec;
