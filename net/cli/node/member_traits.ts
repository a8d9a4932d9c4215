/** What a node is in its cluster, as options: `serve` announces it, `member` changes it. */
import type { OptionSpec } from "../options/option_spec.ts";

const ROLES = ["voter", "stand_by", "spare"] as const;

/** @param role default and help of `--role`, which means another thing for a node that starts */
export const memberTraits = (role: Pick<OptionSpec, "defaultText" | "help">) =>
  [
    { kind: "text", name: "role", value: "ROLE", choices: ROLES, ...role },
    {
      kind: "integer",
      name: "weight",
      value: "NUMBER",
      min: 0,
      // Higher ones go through the HTTP API only.
      max: Number.MAX_SAFE_INTEGER,
      defaultText: "as it is, at first 0",
      help: "the lower, the sooner the member leads",
    },
    {
      kind: "integer",
      name: "failure-domain",
      value: "NUMBER",
      min: 0,
      max: Number.MAX_SAFE_INTEGER,
      defaultText: "as it is, at first 0",
      help: "the same for members that fail together, such as those of one site",
    },
  ] as const satisfies readonly OptionSpec[];
