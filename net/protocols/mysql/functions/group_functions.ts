import type { AddedAggregate } from "../../../../core/sql/engine.ts";
import type { SqlValue } from "../../../../core/sql/values.ts";
import { decimalOf } from "../values/decimals.ts";
import {
  bitsOf,
  type Functions,
  type Given,
  numberOf,
  strict,
  textOf,
  unsigned,
  wholeOf,
} from "./arguments.ts";

/** Parses a group's values from the output of `json_group_array`. */
function gathered(value: SqlValue): readonly (string | number | null)[] {
  return JSON.parse(textOf(value)) as readonly (string | number | null)[];
}

const numbersIn = (value: SqlValue): readonly number[] =>
  gathered(value).filter((each) => each !== null).map(numberOf);

const BITS_MAX = 2n ** 64n - 1n;

/** Aggregate functions that SQLite lacks, in constant memory. */
export const AGGREGATES: Readonly<Record<string, AddedAggregate>> = {
  aggregate_and: folding(BITS_MAX, (bits, value) => bits & bitsOf(value), unsigned),
  aggregate_or: folding<bigint>(0n, (bits, value) => bits | bitsOf(value), unsigned),
  aggregate_xor: folding<bigint>(0n, (bits, value) => bits ^ bitsOf(value), unsigned),
  aggregate_sum: folding<ReturnType<typeof decimalOf> | undefined>(
    undefined,
    (sum, value) => decimalOf(value).plus(sum ?? 0),
    (sum) => sum?.toString() ?? null,
  ),
  var_pop: runningVariance(0),
  var_samp: runningVariance(1),
  stddev_pop: runningVariance(0, Math.sqrt),
  stddev_samp: runningVariance(1, Math.sqrt),
};

function folding<T>(
  initial: T,
  add: (state: T, value: Given) => T,
  result: (state: T) => SqlValue,
): AddedAggregate {
  return {
    start() {
      let state = initial;
      return { add: (value) => void (state = add(state, value)), result: () => result(state) };
    },
  };
}

/** Uses Welford's algorithm, which stays accurate when the mean is much larger than the deviation. */
function runningVariance(missing: number, finish = (variance: number): number => variance): AddedAggregate {
  return folding({ count: 0, mean: 0, squares: 0 }, (old, value) => {
    const [number, count] = [numberOf(value), old.count + 1];
    const mean = old.mean + (number - old.mean) / count;
    return { count, mean, squares: old.squares + (number - old.mean) * (number - mean) };
  }, ({ count, squares }) => count > missing ? finish(squares / (count - missing)) : null);
}

/** Functions that receive a whole group as a JSON array. Unlike `AGGREGATES`, they also work on windows. */
export const GROUP_FUNCTIONS: Functions = {
  group_variance: strict(2, "executor", ([all, isSample]) => variance(numbersIn(all!), wholeOf(isSample))),
  group_deviation: strict(2, "executor", ([all, isSample]) => {
    const square = variance(numbersIn(all!), wholeOf(isSample));
    return square === null ? null : Math.sqrt(square);
  }),
  group_bits: strict(2, "executor", ([all, operator]) => {
    const numbers = gathered(all!).filter((each) => each !== null).map(bitsOf);
    if (operator === "&") return unsigned(numbers.reduce((a, b) => a & b, BITS_MAX));
    return unsigned(numbers.reduce((a, b) => operator === "|" ? a | b : a ^ b, 0n));
  }),
  group_texts: strict(2, "executor", ([all, between]) => {
    const texts = gathered(all!).filter((each) => each !== null);
    return texts.length === 0 ? null : texts.join(textOf(between));
  }),
};

function variance(numbers: readonly number[], missing: number): number | null {
  const count = numbers.length - missing;
  if (count <= 0) return null;
  const mean = numbers.reduce((sum, each) => sum + each, 0) / numbers.length;
  return numbers.reduce((sum, each) => sum + (each - mean) ** 2, 0) / count;
}
