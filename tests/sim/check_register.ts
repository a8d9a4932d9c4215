import type { History, Read, Write } from "./history.ts";

interface Step {
  readonly begin: number;
  readonly end: number;
  readonly value: number | undefined;
  readonly isWrite: boolean;
}

/** The maximum number of search states per key. Generated plans never reach this limit. */
const VISITS_MAX = 200_000;

/**
 * Checks that the gets and puts of one key are linearizable (Herlihy and Wing 1990). The check searches for
 * an order of the operations in which every get returns the latest put. The order must also respect real
 * time. The search uses Wing and Gong's algorithm with memoization (Lowe 2017).
 * @throws Error that names the key
 */
export function checkRegister(history: History, database: string, key: string): void {
  const gets = history.reads.filter((read) =>
    read.kind === "get" && read.database === database && read.key === key
  );
  const puts = history.writes.filter((write) =>
    write.kind === "put" && write.database === database && write.key === key
  );
  const seen = new Set(gets.map(({ value }) => value));
  for (const put of puts) {
    if (put.fate === "no" && seen.has(put.value)) {
      throw new Error(
        `Key ${database}/${key} returned ${put.value}, although that put was reported as not committed`,
      );
    }
  }
  // A put with an unknown outcome can be ignored if no get returned its value.
  const counted = puts.filter((put) => put.fate === "ok" || (put.fate !== "no" && seen.has(put.value)));
  if (!canOrder([...counted.map(toPut), ...gets.map(toGet)])) {
    throw new Error(`Key ${database}/${key} is not linearizable: ${describe(counted, gets)}`);
  }
}

function toPut({ askedAt, respondedAt, value }: Write): Step {
  return { begin: askedAt, end: respondedAt, value, isWrite: true };
}

function toGet({ askedAt, respondedAt, value }: Read): Step {
  return { begin: askedAt, end: respondedAt, value, isWrite: false };
}

function canOrder(steps: readonly Step[]): boolean {
  const all = [...steps].sort((a, b) => a.begin - b.begin);
  const visited = new Set<string>();
  let visits = 0;
  const search = (done: ReadonlySet<number>, value: number | undefined): boolean => {
    if (done.size === all.length) return true;
    const state = `${[...done].sort((a, b) => a - b).join()}|${value}`;
    if (visited.has(state)) return false;
    visited.add(state);
    if (++visits > VISITS_MAX) throw new Error("A key has more concurrent operations than can be checked");
    let earliestEnd = Infinity;
    for (const [i, step] of all.entries()) if (!done.has(i)) earliestEnd = Math.min(earliestEnd, step.end);
    for (const [i, step] of all.entries()) {
      // Respect real time. If another remaining operation ended before this operation began, this operation
      // cannot come next.
      if (done.has(i) || step.begin > earliestEnd) continue;
      if (!step.isWrite && step.value !== value) continue;
      if (search(new Set([...done, i]), step.isWrite ? step.value : value)) return true;
    }
    return false;
  };
  return search(new Set(), undefined);
}

function describe(puts: readonly Write[], gets: readonly Read[]): string {
  const reported = [
    ...puts.map((put) => ({
      at: put.askedAt,
      text: `[${put.askedAt}, ${put.respondedAt}] put ${put.value} ${put.fate}`,
    })),
    ...gets.map((get) => ({
      at: get.askedAt,
      text: `[${get.askedAt}, ${get.respondedAt}] get ${get.value} at ${get.index}`,
    })),
  ];
  return reported.sort((a, b) => a.at - b.at).map(({ text }) => text).join("; ");
}
