/** The options for a node's role, weight and failure domain. `serve` sets them and `member` changes them. */
import type { OptionSpec } from "../options/option_spec.ts";

const ROLES = ["voter", "stand_by", "spare"] as const;

/** @param role the default and help text of `--role`, which differ between `serve` and `member` */
export const memberTraits = (role: Pick<OptionSpec, "defaultText" | "help">) =>
  [
    { kind: "text", name: "role", value: "ROLE", choices: ROLES, ...role },
    {
      kind: "integer",
      name: "weight",
      value: "NUMBER",
      min: 0,
      // Larger values can be set only through the HTTP API.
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
