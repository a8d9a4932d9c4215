import { describeMountActivity } from "../../client/cluster/mount_report.ts";
import type { Activity } from "../../client/mod.ts";
import { visible } from "../../common/visible_text.ts";
import { describeState } from "../terminal/statement_progress.ts";
import { alignTable } from "../terminal/table_format.ts";

export function formatActivity({ entries, silentMembers }: Activity, columns: number | undefined): string {
  const unresponsive = silentMembers.map((id) => `node ${id} is unreachable, so its activity is not shown\n`)
    .join("");
  if (entries.length === 0) return `${unresponsive}no running or waiting statements\n`;
  const rows = entries.map((entry) => [
    entry.id,
    `${(entry.ms / 1_000).toFixed(1)} s`,
    describeMountActivity(entry) === undefined ? entry.kind : "mount",
    describeMountActivity(entry) ?? describeState(entry),
    entry.tokenId ?? "-",
    visible(entry.sql),
  ]);
  const [header, right] = [["id", "for", "what", "state", "token", "sql"], [false, true]];
  return unresponsive + alignTable(header, rows, right, columns);
}
