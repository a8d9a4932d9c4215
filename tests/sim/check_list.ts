import type { History, Length, Read, Write } from "./history.ts";

/**
 * Checks the appends to a database's list (Kingsbury and Alvaro 2020, list append). Every read must return a
 * prefix of the final list, without duplicates. The prefix must match the read's log index. A linearizable
 * read must also include every item that was acknowledged or read before that read began.
 * @param final the list after all faults have ended
 * @throws Error if a check fails
 */
export function checkList(history: History, database: string, final: readonly number[]): void {
  const what = `List of ${database}`;
  const appends = new Map(
    history.writes.filter((write) => write.kind === "append" && write.database === database)
      .map((write) => [write.value, write]),
  );
  if (new Set(final).size !== final.length) throw new Error(`${what} contains a duplicate item: ${final}`);
  for (const item of final) {
    const append = appends.get(item);
    if (append === undefined) throw new Error(`${what} contains ${item}, which no client appended`);
    if (append.fate === "no") {
      throw new Error(`${what} contains ${item}, although its append was reported as not committed`);
    }
  }
  const places = new Map(final.map((item, place) => [item, place]));
  checkGrounds(what, [...appends.values()], final);
  for (const { value, fate } of appends.values()) {
    if (fate === "ok" && !places.has(value)) throw new Error(`${what} lost ${value}, which was acknowledged`);
  }
  const reads = history.reads.filter((read) => read.kind === "list" && read.database === database)
    .sort((a, b) => a.askedAt - b.askedAt);
  for (const read of reads) checkBeginning(what, read, final);
  checkIndexes(what, reads, [...appends.values()], places);
  checkAges(what, reads, [...appends.values()], places);
  checkRealTime(what, reads.filter(({ isLinearizable }) => isLinearizable), [...appends.values()], places);
  checkOrder(what, [...appends.values()], places);
  const lengths = history.lengths.filter((length) => length.database === database);
  for (const length of lengths) checkLength(what, length, reads, [...appends.values()], final);
}

/**
 * Checks a row count that was provisional at first. Once its transaction has ended successfully, it must be
 * as accurate as a linearizable read.
 */
function checkLength(
  what: string,
  { length, lastItem, appended, askedAt, respondedAt }: Length,
  reads: readonly Read[],
  appends: readonly Write[],
  final: readonly number[],
): void {
  const fail = (problem: string): never => {
    throw new Error(
      `${what} had ${length} items for a transaction from ${askedAt} to ${respondedAt}, but ${problem}`,
    );
  };
  if (length > final.length) fail(`only ${final.length} were committed`);
  if (lastItem !== undefined && lastItem !== final[length - 1]) fail(`the last of them was not ${lastItem}`);
  if (appended !== undefined && appended !== final[length]) fail(`${appended} does not follow them`);
  for (const append of appends) {
    const isCounted = final.indexOf(append.value) < length;
    if (append.respondedAt < askedAt && !isCounted) fail(`${append.value} was acknowledged earlier`);
  }
  for (const read of reads) {
    if (read.respondedAt < askedAt && read.items.length > length) fail("an earlier read had more");
    if (read.isLinearizable && read.askedAt > respondedAt && read.items.length < length) {
      fail("a later read had fewer");
    }
  }
}

/**
 * Checks serializability. Each transaction reads either the even items or the odd items, and then appends a
 * new item. The transaction must have read exactly the even (or odd) items that precede its new item in the
 * final list.
 */
function checkGrounds(what: string, appends: readonly Write[], final: readonly number[]): void {
  for (const { value, grounds } of appends) {
    const place = final.indexOf(value);
    if (grounds === undefined || place < 0) continue;
    const before = final.slice(0, place).filter((item) => item % 2 === grounds.remainder);
    if (before.join() === grounds.items.join()) continue;
    throw new Error(`${what} holds ${value}, whose transaction had read ${grounds.items}, after ${before}`);
  }
}

function checkBeginning(what: string, { items, index }: Read, final: readonly number[]): void {
  if (items.every((item, i) => item === final[i])) return;
  throw new Error(`${what} returned ${items} at index ${index}, which is not a prefix of ${final}`);
}

/** Checks that a read at an index returns exactly the writes up to that index (promises 2 and 4). */
function checkIndexes(
  what: string,
  reads: readonly Read[],
  appends: readonly Write[],
  places: ReadonlyMap<number, number>,
): void {
  const sorted = [...reads].sort((a, b) => a.index - b.index);
  for (const [i, { index, items }] of sorted.entries()) {
    const next = sorted[i + 1];
    if (next === undefined) break;
    const isRight = next.index === index
      ? next.items.length === items.length
      : next.items.length >= items.length;
    if (isRight) continue;
    throw new Error(
      `${what} has ${items.length} items at index ${index}, and ${next.items.length} at ${next.index}`,
    );
  }
  for (const { value, index } of appends) {
    if (index === undefined) continue;
    for (const read of reads) {
      const isShown = (places.get(value) as number) < read.items.length;
      if (isShown === index <= read.index) continue;
      throw new Error(
        `${what} ${isShown ? "shows" : "hides"} ${value}, written at ${index}, at index ${read.index}`,
      );
    }
  }
}

/** Checks that the data returned by a stale read is no older than the age that the response reported. */
function checkAges(
  what: string,
  reads: readonly Read[],
  appends: readonly Write[],
  places: ReadonlyMap<number, number>,
): void {
  for (const { items, index, completeUntilMs = -Infinity } of reads) {
    for (const { value, respondedMs } of appends) {
      if (respondedMs >= completeUntilMs || (places.get(value) as number) < items.length) continue;
      throw new Error(
        `${what} did not show ${value}, acknowledged at ${respondedMs} ms, at index ${index}; ` +
          `by the age in the answer all was there until ${completeUntilMs} ms`,
      );
    }
  }
}

function checkRealTime(
  what: string,
  reads: readonly Read[],
  appends: readonly Write[],
  places: ReadonlyMap<number, number>,
): void {
  for (const read of reads) {
    for (const { value, respondedAt } of appends) {
      if (respondedAt < read.askedAt && (places.get(value) as number) >= read.items.length) {
        throw new Error(`${what} did not show ${value}, acknowledged at ${respondedAt}, at ${read.askedAt}`);
      }
    }
    for (const earlier of reads) {
      if (earlier.respondedAt < read.askedAt && earlier.items.length > read.items.length) {
        throw new Error(
          `${what} showed ${earlier.items.length} items at ${earlier.respondedAt}, then ${read.items.length}`,
        );
      }
    }
    for (const { value, askedAt } of appends) {
      const place = places.get(value);
      if (place !== undefined && place < read.items.length && askedAt > read.respondedAt) {
        throw new Error(
          `${what} showed ${value} at ${read.respondedAt}, before it was appended at ${askedAt}`,
        );
      }
    }
  }
}

/** Checks real-time order: if append A was acknowledged before append B was sent, A must come before B. */
function checkOrder(what: string, appends: readonly Write[], places: ReadonlyMap<number, number>): void {
  for (const first of appends) {
    for (const second of appends) {
      const before = places.get(first.value);
      const after = places.get(second.value);
      if (before === undefined || after === undefined || first.respondedAt >= second.askedAt) continue;
      if (before > after) {
        throw new Error(`${what} has ${first.value} after ${second.value}, which was appended later`);
      }
    }
  }
}
