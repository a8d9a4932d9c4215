import type { QuotaChange } from "../../client/mod.ts";
import { EXIT } from "../command.ts";
import { clientCommand } from "../connection/client_command.ts";
import { settingsOwner } from "../fleet/settings_owner.ts";
import { formatSize, parseSize } from "../../options/amount.ts";
import type { OptionReader } from "../../options/option_reader.ts";
import { UsageError } from "../../common/usage_error.ts";
import { formatJson, JSON_OPTION } from "../terminal/json_output.ts";

/** The word for "unlimited", both on the command line and in the quota listing. */
const NONE = "none";

export const QUOTA = clientCommand({
  name: "quota",
  summary: "show or set limits on database size, writes and queries",
  args: [
    { name: "[database]", help: "database name; omit it to set the default for all databases" },
  ],
  options: [
    { kind: "text", name: "size", value: "SIZE", help: "maximum database size, such as 1GiB" },
    { kind: "text", name: "writes", value: "N/s", help: "maximum write rate, such as 100/s" },
    {
      kind: "text",
      name: "share",
      value: "PERCENT",
      help: "maximum share of each node's concurrent queries, such as 25%",
    },
    { kind: "boolean", name: "remove", default: false, help: "remove the quota" },
    JSON_OPTION,
  ],
  examples: ["walraft quota shop --size 1GiB --writes 100/s", "walraft quota --share 25%", "walraft quota"],
  notes:
    `Without options, the command lists the quotas. The value "${NONE}" means unlimited. A database's own limit
overrides the default; inherited defaults are shown in parentheses. A statement, a batch and a transaction
each count as one write.`,
  read({ database, size, writes, share, remove, json }, reader) {
    const limits = {
      sizeBytes: readLimit("size", size, reader),
      writesPerSecond: readLimit("writes", writes, reader),
      executorPercent: readLimit("share", share, reader),
    };
    const isChange = Object.values(limits).some((limit) => limit !== undefined);
    if (remove && isChange) throw new UsageError("Cannot use --remove with --size, --writes or --share");
    const nothing = { sizeBytes: null, writesPerSecond: null, executorPercent: null };
    const change: QuotaChange | undefined = remove ? nothing : isChange ? limits : undefined;
    return { database, change, json };
  },
  async run({ database, change, json }, context) {
    const { output, signal } = context;
    const client = await settingsOwner(database, context);
    if (change !== undefined) await client.setQuota(database ?? "*", change, { signal });
    const quotas = await client.quotas({ signal });
    // List the default quota too, because it applies to the requested database.
    const shown = quotas.filter((quota) =>
      database === undefined || ["*", database].includes(quota.database)
    );
    const all = quotas.find((quota) => quota.database === "*");
    const rows = shown.map((quota) => [
      quota.database,
      format(quota.sizeBytes, all?.sizeBytes, formatSize),
      format(quota.writesPerSecond, all?.writesPerSecond, (value) => `${value}/s`),
      format(quota.executorPercent, all?.executorPercent, (value) => `${value}%`),
    ]);
    const { alignTable } = await import("../terminal/table_format.ts");
    const header = ["database", "size", "writes", "share"];
    if (json) output.stdout(formatJson({ quotas: shown }));
    else if (rows.length === 0) output.stdout("no quotas\n");
    else output.stdout(alignTable(header, rows, [false, true, true, true], output.columns));
    return EXIT.ok;
  },
});

/**
 * The size of the smallest possible database. A lower size limit, such as 5, is rejected because the user
 * probably forgot the unit.
 */
const PAGE_BYTES = 4096;

/** The syntax of each limit. `parse` returns undefined or NaN for invalid input. */
const LIMITS = {
  size: {
    must: "a size in KiB, MiB, GiB or TiB, such as 1GiB",
    parse: (text: string) => Number(parseSize(text)) < PAGE_BYTES ? undefined : parseSize(text),
  },
  writes: {
    must: "a number of writes per second, such as 100/s",
    parse: (text: string) => Number(/^(\d{1,9})(?:\/s)?$/.exec(text)?.[1]),
  },
  share: {
    must: "a percentage from 1% to 100%",
    parse: (text: string) => Number(/^(\d\d?|100)%?$/.exec(text)?.[1]),
  },
} as const;

/** Parses a limit. Returns 0 for `none`. */
function readLimit(
  name: keyof typeof LIMITS,
  text: string | undefined,
  reader: OptionReader,
): number | undefined {
  if (text === undefined) return undefined;
  const { must, parse } = LIMITS[name];
  const limit = text === NONE ? 0 : parse(text) || undefined;
  if (limit !== undefined) return limit;
  throw new UsageError(`Cannot use "${text}" for ${reader.origin(name)}: it must be ${must}, or ${NONE}`);
}

/** Formats a limit. A limit inherited from the default is shown in parentheses. */
function format(
  limit: number | null,
  limitOfAll: number | null | undefined,
  toText: (limit: number) => string,
): string {
  if (limit === null) return (limitOfAll ?? null) === null ? "-" : `(${format(limitOfAll!, null, toText)})`;
  return limit === 0 ? NONE : toText(limit);
}
