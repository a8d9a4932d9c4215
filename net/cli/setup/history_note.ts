import { formatDuration } from "../../options/amount.ts";
import { SERVE_OPTIONS } from "../../options/node/read_serve_options.ts";
import { readOptionValue } from "../../options/option_spec.ts";
import type { Config } from "./node_directory.ts";

/** The Raft log's space for one insert with an idempotency key, as measured for the deployment guide. */
const SMALL_WRITE_BYTES = 30_000;
/** History may use this much of `--log-bytes`. */
const HISTORY_SHARE = 0.75;

/** Explains how much of `--retain` the Raft log really holds. Returns "" if the node keeps no history. */
export function historyNote(config: Config): string {
  const retainMs = amountOf(config, "retain");
  if (retainMs === 0) return "";
  const writes = amountOf(config, "log-bytes") * HISTORY_SHARE / SMALL_WRITE_BYTES;
  const rate = writes / (retainMs / 1_000);
  const rest = config.archive === undefined
    ? "Raise --log-bytes, or add --archive for older states."
    : "The archive provides older states.";
  return `\nThe Raft log holds about ${rounded(writes)} small writes, so it keeps ${
    formatDuration(retainMs)
  } of history ` +
    `only below ${rounded(rate)} writes per second.\n${rest}\n`;
}

function amountOf(config: Config, name: string): number {
  const spec = SERVE_OPTIONS.find((option) => option.name === name)!;
  return Number(readOptionValue(spec, config[name] ?? ("default" in spec && spec.default), `--${name}`));
}

function rounded(value: number): string {
  return value.toLocaleString("en-US", { maximumSignificantDigits: 2 });
}
