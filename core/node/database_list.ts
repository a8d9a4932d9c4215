import { LIMITS } from "../base/limits.ts";
import type { NameRange } from "../base/names/name_range.ts";
import type { Clock } from "../base/ports.ts";
import { sleep } from "../base/async/sleep.ts";
import type { DatabaseDescription } from "../service/databases.ts";

/**
 * Lists any number of databases in chunks, yielding to the event loop between chunks. A database that exists
 * for the whole duration of the listing appears exactly once.
 */
export async function listInChunks(
  clock: Clock,
  { prefix, after, limit = Infinity }: NameRange,
  listChunk: (range: NameRange) => DatabaseDescription[] | Promise<DatabaseDescription[]>,
): Promise<DatabaseDescription[]> {
  const found: DatabaseDescription[] = [];
  for (;;) {
    const count = Math.min(limit - found.length, LIMITS.databasesListedPerTurn);
    const chunk = await listChunk({ prefix, after: found.at(-1)?.name ?? after, limit: count });
    for (const each of chunk) found.push(each);
    if (chunk.length < count || found.length === limit) return found;
    await sleep(clock, 0);
  }
}
