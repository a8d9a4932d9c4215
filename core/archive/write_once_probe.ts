import type { Milliseconds } from "../base/ids.ts";
import type { ObjectStore } from "./object_store.ts";

/** Each writer needs its own connection, and some stores allow only one write per second to a name. */
const WRITER_COUNT = 4;

/**
 * Tests whether a store accepts only one write per name. Some servers ignore the condition. Others check it when a
 * request arrives and store the object later, which only concurrent writers reveal. Passing is no proof.
 * @param names unused names, which are removed afterward
 */
export async function isWriteOnce(
  store: ObjectStore,
  names: readonly string[],
  timeMs: Milliseconds,
): Promise<boolean> {
  const holds = async (name: string): Promise<boolean> => {
    const write = (writer: number, isRace = false): Promise<boolean> =>
      store.put(name, [Uint8Array.of(writer)], timeMs, { isRace });
    const writeAll = (isRace: boolean): Promise<boolean[]> =>
      Promise.all(Array.from({ length: WRITER_COUNT }, (_, writer) => write(writer, isRace)));
    let wins = await writeAll(true);
    // If the store throttled every writer, let them retry.
    if (!wins.includes(true) && await store.get(name) === undefined) wins = await writeAll(false);
    // There may be no winner, because the retry after a lost response finds its own object.
    if (wins.filter(Boolean).length > 1 || await write(WRITER_COUNT)) return false;
    const stored = (await store.get(name))?.[0] ?? WRITER_COUNT;
    return wins.includes(true) ? wins[stored] === true : stored < WRITER_COUNT;
  };
  const probes = names.map(holds);
  try {
    return (await Promise.all(probes)).every(Boolean);
  } finally {
    await Promise.allSettled(probes);
    await store.remove(names).catch(() => {});
  }
}
