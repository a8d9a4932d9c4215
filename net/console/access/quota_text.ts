/** Converts quotas to and from the text in tables and forms. */
import type { Quota, QuotaChange } from "../../client/mod.ts";
import { formatBytes } from "../../common/format_bytes.ts";
import { formatCount } from "../parts/format.ts";

export type Limit = keyof Quota;

interface LimitText {
  readonly name: string;
  /** The unit shown after the input field. */
  readonly unit: string;
  readonly most: number;
  readonly toText: (value: number) => string;
  /** Multiplier that converts the displayed unit to the stored unit. */
  readonly factor: number;
}

const MIB = 1024 * 1024;

export const LIMITS: Readonly<Record<Limit, LimitText>> = {
  sizeBytes: { name: "Size", unit: "MiB", most: 2 ** 32, toText: formatBytes, factor: MIB },
  writesPerSecond: {
    name: "Writes",
    unit: "per second",
    most: 999_999_999,
    toText: (value) => `${formatCount(value)} per second`,
    factor: 1,
  },
  executorPercent: {
    name: "Concurrent queries",
    unit: "% of each node",
    most: 100,
    toText: (value) => `${value}% of each node`,
    factor: 1,
  },
};

export const LIMIT_NAMES = Object.keys(LIMITS) as readonly Limit[];

/**
 * A limit as entered in the form. If `kind` is `own`, the limit is the number in `text`. If `kind` is `all`,
 * the default for all databases applies.
 */
export interface LimitField {
  readonly kind: "own" | "none" | "all";
  readonly text: string;
}

export function toField(limit: Limit, value: number | null): LimitField {
  if (value === null) return { kind: "all", text: "" };
  if (value === 0) return { kind: "none", text: "" };
  return { kind: "own", text: String(Number((value / LIMITS[limit].factor).toFixed(3))) };
}

/** Converts the form fields to the argument of `setQuota`. */
export function toChange(fields: Readonly<Record<Limit, LimitField>>): QuotaChange {
  const read = (limit: Limit): number | null => {
    const { kind, text } = fields[limit];
    if (kind === "all") return null;
    return kind === "none" ? 0 : Math.round(Number(text) * LIMITS[limit].factor);
  };
  return {
    sizeBytes: read("sizeBytes"),
    writesPerSecond: read("writesPerSecond"),
    executorPercent: read("executorPercent"),
  };
}

/**
 * Formats the effective limit.
 * @param defaults the limit that applies if the database has none of its own
 */
export function formatLimit(limit: Limit, value: number | null, defaults: number | null): string {
  const holds = value ?? defaults;
  return holds === null || holds === 0 ? "no limit" : LIMITS[limit].toText(holds);
}
