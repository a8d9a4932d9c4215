/**
 * The options for a node's role, weight and failure domain. The `serve` command sets these values, and the
 * `member` command changes them.
 */
import type { OptionSpec } from "../option_spec.ts";

const ROLES = ["voter", "stand_by", "spare"] as const;

/** @param role the default and help text of `--role`, which differ between `serve` and `member` */
export const memberTraits = (role: Pick<OptionSpec, "defaultText" | "help">) =>
  [
    {
      kind: "text",
      name: "role",
      value: "ROLE",
      choices: ROLES,
      spellings: { stand_by: "standby" },
      ...role,
    },
    {
      kind: "integer",
      name: "weight",
      value: "NUMBER",
      min: 0,
      // Larger values can be set only through the HTTP API.
      max: Number.MAX_SAFE_INTEGER,
      defaultText: "unchanged; initially 0",
      help: "leader preference; nodes with lower weights are preferred",
    },
    {
      kind: "integer",
      name: "failure-domain",
      value: "NUMBER",
      min: 0,
      max: Number.MAX_SAFE_INTEGER,
      defaultText: "unchanged; initially 0",
      help: "number shared by nodes that can fail together, such as the nodes at one site",
    },
  ] as const satisfies readonly OptionSpec[];
