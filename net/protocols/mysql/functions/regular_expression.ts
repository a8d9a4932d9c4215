import { MysqlFailure } from "../failure.ts";
import {
  isWord,
  type PatternFlags,
  type PatternProgram,
  patternProgram,
  type Place,
} from "./pattern_program.ts";

/**
 * The start and end offsets of each group, or -1 for a group that did not match. The first pair is the whole
 * match.
 */
export type Match = readonly number[];

/** The active program positions in priority order, each with its captured offsets. */
interface Threads {
  readonly places: number[];
  readonly notes: (readonly number[])[];
}

/** The number of steps between cancellation checks. This many steps take a few milliseconds. */
const STEPS_BETWEEN_CHECKS = 100_000;

/**
 * A regular expression matcher that runs in O(text × pattern) time by following all paths through the pattern
 * in lockstep (https://swtch.com/~rsc/regexp/regexp2.html). JavaScript's RegExp takes exponential time on
 * patterns such as `(a+)+$` and cannot be interrupted.
 */
export class RegularExpression {
  readonly #program: PatternProgram;
  /** The input offset at which each step was last reached, so that no step runs twice for one offset. */
  readonly #reached: Int32Array;
  #steps = 0;

  constructor(pattern: string, flags: PatternFlags) {
    this.#program = patternProgram(pattern, flags);
    this.#reached = new Int32Array(this.#program.steps.length);
  }

  /** @param from the start offset in UTF-16 code units */
  find(text: string, from: number, shouldStop: () => boolean): Match | undefined {
    const { steps, ignoresCase } = this.#program;
    const read = ignoresCase ? text.toLowerCase() : text;
    // Lowercasing changes the length of a few characters, which would shift the offsets. Use the original
    // string in that case.
    const source = read.length === text.length ? read : text;
    this.#reached.fill(-1);
    let threads: Threads = { places: [], notes: [] };
    let found: Match | undefined;
    for (let at = from;;) {
      if (found === undefined) this.#follow(threads, 0, [], source, at);
      if (threads.places.length === 0 && found !== undefined) return found;
      const codePoint = source.codePointAt(at);
      const after = at + (codePoint !== undefined && codePoint > 0xffff ? 2 : 1);
      const next: Threads = { places: [], notes: [] };
      this.#steps += threads.places.length + 1;
      if (this.#steps > STEPS_BETWEEN_CHECKS) {
        this.#steps = 0;
        if (shouldStop()) {
          throw new MysqlFailure(3699, "HY000", "Timeout exceeded in regular expression match.");
        }
      }
      for (const [index, place] of threads.places.entries()) {
        const step = steps[place]!;
        const notes = threads.notes[index]!;
        if (step.kind === "match") {
          found = notes;
          break;
        }
        if (step.kind === "test" && codePoint !== undefined && step.test(codePoint)) {
          this.#follow(next, place + 1, notes, source, after);
        }
      }
      if (codePoint === undefined) return found;
      threads = next;
      at = after;
    }
  }

  /** Adds every step that is reachable from `start` without consuming a character. */
  #follow(
    threads: Threads,
    start: number,
    startNotes: readonly number[],
    text: string,
    at: number,
  ): void {
    const { steps } = this.#program;
    const open: [place: number, notes: readonly number[]][] = [[start, startNotes]];
    for (let next = open.pop(); next !== undefined; next = open.pop()) {
      const [place, notes] = next;
      if (this.#reached[place] === at) continue;
      this.#reached[place] = at;
      const step = steps[place]!;
      switch (step.kind) {
        case "jump":
          open.push([step.to, notes]);
          break;
        case "split":
          open.push([step.second, notes], [step.first, notes]);
          break;
        case "save": {
          const changed = notes.length === 0
            ? new Array<number>(this.#program.groupCount * 2).fill(-1)
            : notes.slice();
          changed[step.slot] = at;
          open.push([place + 1, changed]);
          break;
        }
        case "check":
          if (this.#isAt(step.check, text, at)) open.push([place + 1, notes]);
          break;
        default:
          threads.places.push(place);
          threads.notes.push(notes);
      }
    }
  }

  #isAt(place: Place, text: string, at: number): boolean {
    const [isBehind, isAhead] = [isWordAt(text, at - 1), isWordAt(text, at)];
    switch (place) {
      case "start":
        return at === 0 || (this.#program.isMultiline && text[at - 1] === "\n");
      case "end":
        return at >= text.length || (at === text.length - 1 && text[at] === "\n") ||
          (this.#program.isMultiline && text[at] === "\n");
      case "word":
        return isBehind !== isAhead;
      case "not word":
        return isBehind === isAhead;
      case "word start":
        return !isBehind && isAhead;
      case "word end":
        return isBehind && !isAhead;
    }
  }
}

function isWordAt(text: string, at: number): boolean {
  const codePoint = at < 0 ? undefined : text.codePointAt(at);
  return codePoint !== undefined && isWord(codePoint);
}
