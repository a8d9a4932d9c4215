import type { NameRange } from "../../../core/base/name_range.ts";
import type { Grant } from "../../common/principal.ts";

/**
 * Returns the name ranges to scan in order to find the granted databases within `range`. Scanning only these
 * ranges keeps a tenant's listing fast as other tenants are added. The ranges may overlap and may include
 * databases that were not granted.
 */
export function grantedRanges(grants: readonly Grant[], range: NameRange): NameRange[] {
  const { prefix: asked = "", after, limit = Infinity } = range;
  const limits = new Map<string, number>();
  for (const { database: pattern } of grants) {
    const [beginning = ""] = pattern.split("*");
    const prefix = beginning.length > asked.length ? beginning : asked;
    if (!prefix.startsWith(beginning) || !prefix.startsWith(asked)) continue;
    // An exact name needs only one row, because it sorts before all longer names that start with it. A prefix
    // scan needs one extra row in case the results include the settings database, which no grant covers.
    const needed = pattern === beginning ? 1 : pattern === `${beginning}*` ? limit + 1 : Infinity;
    limits.set(prefix, Math.max(limits.get(prefix) ?? 0, needed));
  }
  return [...limits].map(([prefix, most]) => ({
    prefix,
    after,
    limit: most === Infinity ? undefined : most,
  }));
}
