import type { Activity, CancelOutcome } from "../../client/mod.ts";
import { EXIT } from "../command.ts";
import { clientCommand } from "../connection/client_command.ts";
import { DATABASE_ARGUMENT, URL_ARGUMENT } from "../connection/url_argument.ts";
import { alignTable, visible } from "../../common/table_format.ts";
import { formatJson, JSON_OPTION } from "../terminal/json_output.ts";
import { describeState } from "../terminal/statement_progress.ts";

const OUTCOMES: Readonly<Record<CancelOutcome, string>> = {
  cancelled: "was cancelled",
  stopping: "is being stopped",
  logged: "is already in the Raft log and cannot be cancelled",
};

export const ACTIVITY = clientCommand({
  name: "activity",
  summary: "list running and waiting statements, or cancel one",
  args: [URL_ARGUMENT, DATABASE_ARGUMENT],
  options: [{
    kind: "text",
    name: "cancel",
    value: "ID",
    help: "cancel the statement or transaction with this ID",
  }, JSON_OPTION],
  examples: ["walraft activity shop", "walraft activity shop --cancel 1-7"],
  notes:
    `The longest-running entries come first, and values are shown as ?. A transaction that holds the database's
write lock blocks other writes, even while it is idle. Canceling a transaction rolls it back, and its client
receives a "cancelled" error.`,
  async run({ database, cancel, json }, { client, output, signal }) {
    if (cancel === undefined) {
      const activity = await client.database(database).activity({ signal });
      output.stdout(json ? formatJson(activity) : formatActivity(activity, output.columns));
      return EXIT.ok;
    }
    const outcome = await client.database(database).cancel(cancel, { signal });
    output.stdout(json ? formatJson({ id: cancel, outcome }) : `${cancel} ${OUTCOMES[outcome]}\n`);
    return outcome === "logged" ? EXIT.failure : EXIT.ok;
  },
});

export function formatActivity({ entries, silentMembers }: Activity, columns: number | undefined): string {
  const unresponsive = silentMembers.map((id) => `node ${id} is unreachable, so its activity is not shown\n`)
    .join("");
  if (entries.length === 0) return `${unresponsive}no running or waiting statements\n`;
  const rows = entries.map((entry) => [
    entry.id,
    `${(entry.ms / 1_000).toFixed(1)} s`,
    entry.kind,
    describeState(entry),
    entry.tokenId ?? "-",
    visible(entry.sql),
  ]);
  const [header, right] = [["id", "for", "what", "state", "token", "sql"], [false, true]];
  return unresponsive + alignTable(header, rows, right, columns);
}
