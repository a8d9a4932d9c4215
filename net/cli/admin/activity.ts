import type { Activity, CancelOutcome } from "../../client/mod.ts";
import { EXIT } from "../command.ts";
import { clientCommand } from "../connection/client_command.ts";
import { DATABASE_ARGUMENT, URL_ARGUMENT } from "../connection/url_argument.ts";
import { alignTable, visible } from "../../common/table_format.ts";

const OUTCOMES: Readonly<Record<CancelOutcome, string>> = {
  cancelled: "is cancelled",
  stopping: "is being stopped",
  logged: "is in the log already and goes on",
};

export const ACTIVITY = clientCommand({
  name: "activity",
  summary: "show which statements run or wait, and cancel one",
  args: [URL_ARGUMENT, DATABASE_ARGUMENT],
  options: [{ kind: "text", name: "cancel", value: "ID", help: "stop the one with this id" }],
  notes:
    `What takes longest comes first, with ? for each value. An idle transaction keeps the writer of the database until its
client goes on; others then wait for it. To cancel a transaction rolls it back. Clients hear of it: the error is "cancelled".`,
  async run({ database, cancel }, { client, output, signal }) {
    if (cancel === undefined) {
      output.stdout(formatActivity(await client.database(database).activity({ signal }), output.columns));
      return EXIT.ok;
    }
    const outcome = await client.database(database).cancel(cancel, { signal });
    output.stdout(`${cancel} ${OUTCOMES[outcome]}\n`);
    return outcome === "logged" ? EXIT.failure : EXIT.ok;
  },
});

export function formatActivity({ entries, silentMembers }: Activity, columns: number | undefined): string {
  const unresponsive = silentMembers.map((id) => `node ${id} does not answer: what runs there is missing\n`)
    .join("");
  if (entries.length === 0) return `${unresponsive}nothing runs or waits\n`;
  const rows = entries.map(({ id, kind, state, waitsFor, tokenId, ms, sql }) => [
    id,
    `${(ms / 1_000).toFixed(1)} s`,
    kind,
    waitsFor === undefined ? state.replaceAll("_", " ") : `waits for ${waitsFor}`,
    tokenId ?? "-",
    visible(sql),
  ]);
  const [header, right] = [["id", "for", "what", "state", "token", "sql"], [false, true]];
  return unresponsive + alignTable(header, rows, right, columns);
}
