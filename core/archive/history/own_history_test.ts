import { deepStrictEqual, notStrictEqual, strictEqual } from "node:assert/strict";
import { SeededRandom } from "../../../tests/support/seeded_random.ts";
import { type CommittedLog, OwnHistory } from "./own_history.ts";

interface FakeEntry {
  readonly term: number;
  readonly hash: number;
  readonly isData: boolean;
}

class FakeLog implements CommittedLog {
  readonly entries: FakeEntry[];
  base = 0;

  constructor(entries: readonly FakeEntry[] = [{ term: 0, hash: 0, isData: false }]) {
    this.entries = [...entries];
  }

  /** Appends an entry. As with the real running hash, only entries with data make the hash unpredictable. */
  append(random: SeededRandom, isNewTerm: boolean): void {
    const { term, hash } = this.entries.at(-1)!;
    const isData = !isNewTerm && random.chance(0.8);
    const next = (Math.imul(hash, 31) + (isData ? random.word() : 1)) >>> 0;
    this.entries.push({ term: isNewTerm ? term + 1 : term, hash: next, isData });
  }

  baseIndex = (): number => this.base;
  publishedIndex = (): number => this.entries.length - 1;
  termAt = (index: number): number | undefined => index < this.base ? undefined : this.entries[index]?.term;
  hashAt = (index: number): number | undefined => index < this.base ? undefined : this.entries[index]?.hash;
  isData = (index: number): boolean | undefined =>
    index <= this.base ? undefined : this.entries[index]?.isData;
}

function grow(log: FakeLog, random: SeededRandom, count: number): void {
  for (let i = 0; i < count; i++) log.append(random, i === 0 || random.chance(0.15));
}

const historyOf = (log: FakeLog): OwnHistory => new OwnHistory(log, [], () => {});

Deno.test("OwnHistory accepts its own marks and rejects every state of a diverged copy after compaction", () => {
  for (let seed = 1; seed <= 200; seed++) {
    const random = new SeededRandom(seed);
    const log = new FakeLog();
    grow(log, random, 10);
    const copy = new FakeLog(log.entries);
    if (random.chance(0.5)) log.append(random, false);
    for (const each of [log, copy]) grow(each, random, 15);
    const [own, other] = [historyOf(log), historyOf(copy)];
    const marks = log.entries.map((_, index) => own.markAt(index));
    log.base = log.publishedIndex();
    for (const mark of marks.slice(1)) strictEqual(own.judge(mark), "own", `seed ${seed}`);
    for (const [index, { isData }] of copy.entries.entries()) {
      if (index > 10 && isData) strictEqual(own.judge(other.markAt(index)), "foreign", `seed ${seed}`);
    }
  }
});

Deno.test("OwnHistory never rejects its own marks after missing entries, and fills the gap from another node", () => {
  for (let seed = 1; seed <= 200; seed++) {
    const random = new SeededRandom(seed);
    const [complete, partial] = [new FakeLog(), new FakeLog()];
    const [leader, follower] = [historyOf(complete), historyOf(partial)];
    grow(complete, random, 40);
    for (const entry of complete.entries.slice(1)) {
      partial.entries.push(entry);
      if (random.chance(0.2)) partial.base = partial.publishedIndex();
      if (random.chance(0.5)) follower.follow();
    }
    const marks = complete.entries.map((_, index) => leader.markAt(index));
    for (const mark of marks) notStrictEqual(follower.judge(mark), "foreign", `seed ${seed}`);
    follower.merge(leader.epochs);
    deepStrictEqual([follower.epochs, follower.knownFrom], [leader.epochs, 1], `seed ${seed}`);
  }
});
