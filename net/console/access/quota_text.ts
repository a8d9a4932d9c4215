/** Quotas as people read and type them. Pure. */
import type { Quota, QuotaChange } from "../../client/mod.ts";
import { formatBytes, formatCount } from "../parts/format.ts";

export type Limit = keyof Quota;

export interface LimitText {
  readonly name: string;
  /** Behind the field. */
  readonly unit: string;
  readonly most: number;
  readonly toText: (value: number) => string;
  /** What one of the unit is. */
  readonly factor: number;
}

const MIB = 1024 * 1024;

export const LIMITS: Readonly<Record<Limit, LimitText>> = {
  sizeBytes: { name: "Size", unit: "MiB", most: 2 ** 32, toText: formatBytes, factor: MIB },
  writesPerSecond: {
    name: "Writes",
    unit: "a second",
    most: 999_999_999,
    toText: (value) => `${formatCount(value)} a second`,
    factor: 1,
  },
  executorPercent: {
    name: "Queries at once",
    unit: "% of each node",
    most: 100,
    toText: (value) => `${value} % of each node`,
    factor: 1,
  },
};

export const LIMIT_NAMES = Object.keys(LIMITS) as readonly Limit[];

/** `own`: the number in the field holds. `all`: what is set for all databases. */
export interface LimitField {
  readonly kind: "own" | "none" | "all";
  readonly text: string;
}

export function toField(limit: Limit, value: number | null): LimitField {
  if (value === null) return { kind: "all", text: "" };
  if (value === 0) return { kind: "none", text: "" };
  return { kind: "own", text: String(Number((value / LIMITS[limit].factor).toFixed(3))) };
}

/** For `setQuota`. */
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

/** @param ofAll what holds where the database has nothing of its own */
export function wordLimit(limit: Limit, value: number | null, ofAll: number | null): string {
  const holds = value ?? ofAll;
  return holds === null || holds === 0 ? "no limit" : LIMITS[limit].toText(holds);
}
