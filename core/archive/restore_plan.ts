import type { ArchiveFile } from "./names.ts";

type Range = Pick<ArchiveFile, "first" | "last">;

/**
 * Returns the numbers of the states that can be restored from the files, in ascending order. After a gap, no
 * state is restorable until the next file that holds the whole database.
 */
export function restorableNumbers(files: readonly Range[]): number[] {
  const numbers: number[] = [];
  let reached = 0;
  for (const { first, last } of files.toSorted((a, b) => a.last - b.last || a.first - b.first)) {
    if (first > reached + 1 || last === reached) continue;
    numbers.push(last);
    reached = last;
  }
  return numbers;
}

/**
 * Returns the files needed to restore a state, in the order in which they are applied. The list starts with
 * the newest file that holds the whole database. Each following file is chosen to advance the state as far as
 * possible. Ties go to the file with the shorter range.
 * @param number one of `restorableNumbers`
 */
export function filesUpTo<File extends Range>(files: readonly File[], number: number): File[] {
  const usable = files.filter(({ last }) => last <= number).sort((a, b) => a.first - b.first);
  const chosen: File[] = [];
  let reached = 0;
  let at = usable.findLastIndex(({ first }) => first === 1) + 1;
  let next = usable.slice(0, at).reduce<File | undefined>(further, undefined);
  while (next !== undefined && next.last > reached) {
    chosen.push(next);
    reached = next.last;
    for (; at < usable.length && usable[at]!.first <= reached + 1; at++) next = further(next, usable[at]!);
  }
  return chosen;
}

function further<File extends Range>(best: File | undefined, file: File): File {
  return best === undefined || file.last >= best.last ? file : best;
}

/**
 * Binary-searches for the last item that satisfies a predicate.
 * @param holds must be true for a prefix of the items and false for the rest; it is called sequentially
 */
export async function lastWhere<Item>(
  items: readonly Item[],
  holds: (item: Item) => Promise<boolean>,
): Promise<Item | undefined> {
  let [low, high] = [0, items.length];
  while (low < high) {
    const middle = Math.floor((low + high) / 2);
    if (await holds(items[middle] as Item)) low = middle + 1;
    else high = middle;
  }
  return items[low - 1];
}
