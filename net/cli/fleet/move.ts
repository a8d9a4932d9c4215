import { LIMITS } from "../../../core/base/limits.ts";
import { UsageError } from "../../common/usage_error.ts";
import { clientCommand } from "../connection/client_command.ts";
import { URL_ARGUMENT } from "../connection/url_argument.ts";
import { JSON_OPTION } from "../terminal/json_output.ts";

export const MOVE = clientCommand({
  name: "move",
  summary: "move databases to another cluster of the fleet, while they are in use",
  args: [URL_ARGUMENT, {
    name: "<pattern>",
    help: "comma-separated database names, or patterns such as 'shop-*'",
  }],
  options: [
    { kind: "text", name: "to", value: "CLUSTER", help: "name of the target cluster (required)" },
    {
      kind: "boolean",
      name: "dry-run",
      default: false,
      help: "check and list the databases, but move nothing",
    },
    {
      kind: "integer",
      name: "concurrency",
      value: "COUNT",
      default: 8,
      min: 1,
      max: LIMITS.movesAtOnceMax,
      help: "how many databases to move in parallel",
    },
    JSON_OPTION,
  ],
  examples: ["walraft move shop --to b", "walraft move 'team-1*' --to b --dry-run"],
  notes:
    `The command copies and verifies each database while it is in use. Requests then wait briefly while the owner
changes. Code, jobs, timers, idempotency keys, quotas, tokens and compatibility settings move with the database.
The old copy is dropped once the target has archived the database.

The pages pass through this command, so run it close to the clusters. It needs an admin token. It is safe to
interrupt; run it again to finish. If any database fails the initial checks, the command moves none. After that,
each database moves or fails separately. The exit code is 1 unless all have moved.`,
  read({ pattern, to, dryRun, concurrency, json }) {
    if (to === undefined) {
      throw new UsageError("Specify the target with --to CLUSTER; walraft fleet lists the clusters");
    }
    const patterns = pattern.split(",").map((each) => each.trim());
    if (patterns.includes("")) throw new UsageError(`Cannot move "${pattern}": a database name is empty`);
    return { patterns, to, dryRun, concurrency, json };
  },
  run: async (options, context) => await (await import("./run_move.ts")).runMove(options, context),
});
