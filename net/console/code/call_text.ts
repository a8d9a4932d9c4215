/** Parses procedure inputs and formats procedure results as JSON. */
import { messageOf } from "../../../core/base/thrown.ts";
import type { TableChanges } from "../../client/mod.ts";
import { pack, unpack } from "../../common/packed_json.ts";
import { formatCount } from "../parts/format.ts";

/** Longer results are truncated because they slow the browser down. */
const SHOWN_LENGTH_MAX = 200_000;

/**
 * @returns undefined if the text is blank
 * @throws Error if the text is not valid JSON
 */
export function readInput(text: string): unknown {
  if (text.trim() === "") return undefined;
  try {
    return unpack(JSON.parse(text, keepInteger));
  } catch (cause) {
    throw new Error(`The input is not valid JSON: ${messageOf(cause)}`, { cause });
  }
}

/**
 * Parses integers beyond 2^53 as bigints to avoid rounding. Older browsers still round them, because their
 * `JSON.parse` does not pass the source text to the reviver.
 */
function keepInteger(_key: string, value: unknown, context?: { readonly source?: string }): unknown {
  const isRounded = typeof value === "number" && Number.isInteger(value) && !Number.isSafeInteger(value);
  return isRounded && /^-?\d+$/.test(context?.source ?? "") ? BigInt(context!.source!) : value;
}

/** Formats bytes and large integers in the notation that `readInput` accepts. */
export function showValue(value: unknown): string {
  const text = JSON.stringify(pack(value), null, 2) ?? "null";
  const others = text.length - SHOWN_LENGTH_MAX;
  return others <= 0 ? text : `${text.slice(0, SHOWN_LENGTH_MAX)}\n… and ${others} more characters`;
}

/** Returns a summary such as `item: 2 added, 1 changed; log: 1 added`. */
export function describeChanges(changes: readonly TableChanges[]): string {
  const words = changes.map(({ table, ...counts }) => {
    const parts = (["added", "changed", "removed"] as const).filter((kind) => counts[kind] > 0)
      .map((kind) => `${formatCount(counts[kind])} ${kind}`);
    return `${table}: ${parts.join(", ")}`;
  });
  return words.length === 0 ? "nothing" : words.join("; ");
}
