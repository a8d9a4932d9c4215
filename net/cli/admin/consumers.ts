import type { Consumer } from "../../client/mod.ts";
import { formatBytes } from "../../common/format_bytes.ts";
import { UsageError } from "../../common/usage_error.ts";
import { EXIT } from "../command.ts";
import { clientCommand } from "../connection/client_command.ts";
import { DATABASE_ARGUMENT } from "../positional_arguments.ts";
import { formatJson, JSON_OPTION } from "../terminal/json_output.ts";

export const CONSUMERS = clientCommand({
  name: "consumers",
  summary: "list, create or delete the named consumers of a change feed",
  args: [DATABASE_ARGUMENT],
  options: [
    {
      kind: "text",
      name: "set",
      value: "NAME",
      help: "create this consumer, or move it forward to --position",
    },
    {
      kind: "text",
      name: "position",
      value: "INDEX",
      help: "last index that the consumer has processed; a new consumer defaults to the current index",
    },
    { kind: "text", name: "delete", value: "NAME", help: "delete this consumer and release its history" },
    JSON_OPTION,
  ],
  examples: [
    "walraft consumers shop",
    "walraft consumers shop --set search",
    "walraft consumers shop --set search --position 1204",
    "walraft consumers shop --delete search",
  ],
  notes:
    `Every node keeps the history after a consumer's position, up to half of --log-bytes. A consumer that falls
further behind expires and receives a reset. A position never moves back.`,
  read({ database, set, position, delete: deleted, json }) {
    if (set !== undefined && deleted !== undefined) throw new UsageError("Cannot use --set with --delete");
    if (position === undefined) return { database, set, position, deleted, json };
    if (set === undefined) throw new UsageError("Cannot use --position without --set NAME");
    if (!/^\d{1,15}$/.test(position)) {
      throw new UsageError(
        `Cannot use "${position}" for --position: it must be an index from the change feed`,
      );
    }
    return { database, set, position: Number(position), deleted, json };
  },
  async run({ database, set, position, deleted, json }, { client, output, signal }) {
    const { consumers } = client.database(database);
    if (set !== undefined) {
      await (position === undefined
        ? consumers.create(set, { signal })
        : consumers.acknowledge(set, position, { signal }));
    }
    if (deleted !== undefined) {
      const existed = await consumers.delete(deleted, { signal });
      if (!existed) throw new Error(`Cannot delete consumer ${deleted}: ${database} has no such consumer`);
      output.stdout(json ? formatJson({ deleted }) : `deleted consumer ${deleted}\n`);
      return EXIT.ok;
    }
    const list = await consumers.list({ signal });
    output.stdout(json ? formatJson({ consumers: list }) : await formatConsumers(list, output.columns));
    return EXIT.ok;
  },
});

async function formatConsumers(consumers: readonly Consumer[], columns: number | undefined): Promise<string> {
  if (consumers.length === 0) return "no consumers\n";
  const rows = consumers.map(({ name, position, updated, lagMs, lagBytes, expired }) => [
    name,
    String(position),
    expired
      ? "expired"
      : lagBytes === 0
      ? "none"
      : `${(lagMs / 1_000).toFixed(1)} s, ${formatBytes(lagBytes)}`,
    updated.toISOString().replace(/\.\d+/, ""),
  ]);
  const { alignTable } = await import("../terminal/table_format.ts");
  return alignTable(["consumer", "position", "lag", "updated"], rows, [false, true], columns);
}
