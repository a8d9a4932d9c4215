import { LIMITS } from "../../../core/base/limits.ts";
import { UsageError } from "../../common/usage_error.ts";
import { clientCommand } from "../connection/client_command.ts";
import { JSON_OPTION } from "../terminal/json_output.ts";

export const MOVE = clientCommand({
  name: "move",
  summary: "move databases to other clusters of the fleet, while they are in use (experimental)",
  args: [{
    name: "<pattern>",
    help: "comma-separated database names, or patterns such as 'shop-*'",
  }],
  options: [
    {
      kind: "text",
      name: "to",
      value: "CLUSTERS",
      help: "comma-separated target clusters (required without --balance)",
    },
    {
      kind: "text",
      name: "from-cluster",
      value: "CLUSTER",
      help: "move only this cluster's databases, until none that matches is left",
    },
    {
      kind: "boolean",
      name: "balance",
      default: false,
      help: "move few databases, until all clusters, or those in --to, are within 10%",
    },
    {
      kind: "text",
      name: "balance-by",
      value: "MEASURE",
      default: "size",
      choices: ["size", "count"],
      help: "how to compare clusters, with --balance or several targets",
    },
    {
      kind: "boolean",
      name: "reset-consumers",
      default: false,
      help: "move a database even if its change feed consumers have unread changes, which they then lose",
    },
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
  examples: [
    "walraft move shop --to b",
    "walraft move 'team-1*' --to b --dry-run",
    "walraft move '*' --from-cluster a --to b,c",
    "walraft move 'customer-*' --balance",
  ],
  notes:
    `The command copies and verifies each database while it is in use. Requests then wait briefly while the owner
changes. Code, jobs, timers, idempotency keys, quotas, tokens and compatibility settings move with the database.
The old copy is dropped once the target has archived the database. With several targets, the largest database
goes first, to the emptiest one. A database that is already in a target stays there, except with --balance.

The pages pass through this command, so run it close to the clusters. It needs an admin token. It is safe to
interrupt; run it again to finish. If any database fails the initial checks, the command moves none. After that,
each database moves or fails separately. The exit code is 1 unless all have moved.`,
  read({ pattern, to, fromCluster, balance, balanceBy, resetConsumers, dryRun, concurrency, json }) {
    if (balance && fromCluster !== undefined) {
      throw new UsageError("Specify either --balance or --from-cluster");
    }
    if (to === undefined && !balance) {
      throw new UsageError(
        "Specify the target with --to CLUSTER, or use --balance; walraft fleet lists the clusters",
      );
    }
    const targets = to === undefined ? undefined : [...new Set(to.split(",").map((each) => each.trim()))];
    if (targets?.includes("")) throw new UsageError(`Cannot move to "${to}": a cluster name is empty`);
    if (fromCluster !== undefined && targets?.includes(fromCluster)) {
      throw new UsageError(`Cannot move from cluster ${fromCluster} to itself; remove it from --to`);
    }
    if (balance && targets?.length === 1) {
      throw new UsageError(
        `Cannot balance only cluster ${to}; name at least two clusters in --to, or omit it`,
      );
    }
    const patterns = pattern.split(",").map((each) => each.trim());
    if (patterns.includes("")) throw new UsageError(`Cannot move "${pattern}": a database name is empty`);
    return {
      patterns,
      to: targets?.join(),
      fromCluster,
      balance,
      balanceBy,
      resetConsumers,
      dryRun,
      concurrency,
      json,
    };
  },
  run: async (options, context) => await (await import("./run_move.ts")).runMove(options, context),
});
