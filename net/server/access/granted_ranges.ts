import type { NameRange } from "../../../core/base/names/name_range.ts";
import type { Grant } from "../../common/principal.ts";

/**
 * Returns the name ranges within `range` that can contain databases covered by `grants`. Scanning only these
 * ranges keeps a tenant's listing fast, however many other tenants exist. The ranges may overlap and may
 * include databases that no grant covers.
 */
export function grantedRanges(grants: readonly Grant[], range: NameRange): NameRange[] {
  const { prefix: asked = "", after, limit = Infinity } = range;
  const limits = new Map<string, number>();
  for (const { database: pattern } of grants) {
    const [beginning = ""] = pattern.split("*");
    const prefix = beginning.length > asked.length ? beginning : asked;
    if (!prefix.startsWith(beginning) || !prefix.startsWith(asked)) continue;
    // An exact name needs only one row, because the name is the first entry in its range. A prefix pattern
    // needs one extra row, because the scan may return the settings database, which is then filtered out.
    const needed = pattern === beginning ? 1 : pattern === `${beginning}*` ? limit + 1 : Infinity;
    limits.set(prefix, Math.max(limits.get(prefix) ?? 0, needed));
  }
  return [...limits].map(([prefix, most]) => ({
    prefix,
    after,
    limit: most === Infinity ? undefined : most,
  }));
}
