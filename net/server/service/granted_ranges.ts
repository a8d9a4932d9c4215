import type { NameRange } from "../../../core/base/name_range.ts";
import type { Grant } from "../../common/principal.ts";

/**
 * Where to look for the databases of a range that grants name: a tenant's list then takes no longer for all the other tenants. The
 * ranges may overlap, and hold other databases too.
 */
export function grantedRanges(grants: readonly Grant[], range: NameRange): NameRange[] {
  const { prefix: asked = "", after, limit = Infinity } = range;
  const limits = new Map<string, number>();
  for (const { database: pattern } of grants) {
    const [beginning = ""] = pattern.split("*");
    const prefix = beginning.length > asked.length ? beginning : asked;
    if (!prefix.startsWith(beginning) || !prefix.startsWith(asked)) continue;
    // A name is the first of those that begin with it. One database more is for that of the settings, which no grant names.
    const needed = pattern === beginning ? 1 : pattern === `${beginning}*` ? limit + 1 : Infinity;
    limits.set(prefix, Math.max(limits.get(prefix) ?? 0, needed));
  }
  return [...limits].map(([prefix, most]) => ({
    prefix,
    after,
    limit: most === Infinity ? undefined : most,
  }));
}
