import type { CancelOutcome } from "../../client/mod.ts";
import { EXIT } from "../command.ts";
import { clientCommand } from "../connection/client_command.ts";
import { formatJson, JSON_OPTION } from "../terminal/json_output.ts";
import { UsageError } from "../../common/usage_error.ts";

const OUTCOMES: Readonly<Record<CancelOutcome, string>> = {
  cancelled: "was cancelled",
  stopping: "is being stopped",
  logged: "is already in the Raft log and cannot be cancelled",
};

export const ACTIVITY = clientCommand({
  name: "activity",
  summary: "list or cancel running statements, or show statistics",
  args: [{
    name: "[database]",
    help: "database name; without one, show statistics for all databases",
  }],
  options: [{
    kind: "text",
    name: "cancel",
    value: "ID",
    help: "cancel the statement or transaction with this ID",
  }, {
    kind: "boolean",
    name: "statistics",
    default: false,
    help: "show the top statements, and recent slow and failed ones",
  }, JSON_OPTION],
  examples: ["walraft activity shop", "walraft activity shop --cancel 1-7", "walraft activity --statistics"],
  notes:
    `The longest-running entries come first, and values are shown as ?. A transaction that holds the database's
write lock blocks other writes, even while it is idle. Canceling a transaction rolls it back, and its client
receives a "cancelled" error.

In statistics, "read" and "written" count pages. "scanned" counts the rows of full scans and automatic indexes;
a number far above "rows" suggests a missing index. Each list shows ten entries, and --json shows more.`,
  read(given, reader) {
    const usesDefault = !given.statistics && reader.source("database") !== undefined;
    const database = given.database ?? (usesDefault ? reader.required("database") : undefined);
    if (given.cancel !== undefined && (database === undefined || given.statistics)) {
      throw new UsageError(
        "Cannot use --cancel without a database or with --statistics; run walraft activity DATABASE --cancel ID",
      );
    }
    return { ...given, database };
  },
  async run({ database, cancel, statistics, json }, { client, output, signal }) {
    if (statistics || database === undefined) {
      const report = await (database === undefined ? client : client.database(database)).statistics({
        signal,
      });
      const { formatStatistics } = await import("./statistics_text.ts");
      output.stdout(json ? formatJson(report) : formatStatistics(report));
      return EXIT.ok;
    }
    if (cancel === undefined) {
      const activity = await client.database(database).activity({ signal });
      const { formatActivity } = await import("./activity_text.ts");
      output.stdout(json ? formatJson(activity) : formatActivity(activity, output.columns));
      return EXIT.ok;
    }
    const outcome = await client.database(database).cancel(cancel, { signal });
    output.stdout(json ? formatJson({ id: cancel, outcome }) : `${cancel} ${OUTCOMES[outcome]}\n`);
    return outcome === "logged" ? EXIT.failure : EXIT.ok;
  },
});
