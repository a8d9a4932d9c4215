/** MySQL functions that cannot be expressed in SQLite SQL. */
import type {
  AddedAggregate,
  AddedCollation,
  AddedFunction,
  AddedFunctions,
} from "../../../../core/sql/engine.ts";
import { type Functions, lenient, numberOf } from "./arguments.ts";
import { DATE_CHECKS } from "./date_checks.ts";
import { DATE_FUNCTIONS } from "./date_functions.ts";
import { FULL_TEXT_FUNCTIONS } from "./full_text_functions.ts";
import { AGGREGATES, GROUP_FUNCTIONS } from "./group_functions.ts";
import { JSON_FUNCTIONS } from "./json_functions.ts";
import { NUMBER_FUNCTIONS } from "./number_functions.ts";
import { PATTERN_FUNCTIONS, REGEXP_OPERATOR } from "./pattern_functions.ts";
import { SCHEMA_FUNCTIONS } from "./schema_functions.ts";
import { TEXT_FUNCTIONS } from "./text_functions.ts";
import { VALUE_FUNCTIONS } from "./value_functions.ts";
import {
  GENERAL_ORDER,
  LATIN1_ORDER,
  NOCASE_ORDER,
  PLAIN_ORDERS,
  UNICODE_ORDER,
} from "../values/collation.ts";
import { comparePrintedJson } from "../values/json.ts";
import type { TextOrder } from "../values/types.ts";

/** The prefix for these function names, which avoids collisions with names from a schema or another protocol. */
export const PREFIX = "walraft_mysql_";
/** The name of the collation that ignores case in all of Unicode. */
export const COLLATION = `${PREFIX}nocase`;
/** Like `COLLATION`, but with MySQL's order of punctuation. */
export const UNICODE_COLLATION = `${PREFIX}unicode`;
/** The name of the collation for each declared order. */
export const ORDER_COLLATIONS: Readonly<Record<Exclude<TextOrder, "accents">, string>> = {
  general: `${PREFIX}general`,
  latin1: `${PREFIX}latin1`,
};
/** The prefix of the collations that also ignore accents. A `PlainOrder` follows it. */
export const PLAIN_COLLATION = `${PREFIX}plain_`;
/** The name of the collation that compares JSON values. */
export const JSON_COLLATION = `${PREFIX}json`;
/** The interval at which SLEEP() checks for cancellation. */
const SLEEP_STEP_MS = 10;

let totalSleptMs = 0;

/** Total time that this process has spent in SLEEP(). */
export function sleptMs(): number {
  return totalSleptMs;
}

const SERVER_FUNCTIONS: Functions = {
  // SLEEP() ends early if the statement is canceled or times out.
  sleep: {
    ...lenient(1, "executor", ([seconds], shouldStop) => {
      const cell = new Int32Array(new SharedArrayBuffer(4));
      const endMs = performance.now() + numberOf(seconds) * 1_000;
      for (let leftMs = endMs - performance.now(); leftMs > 0; leftMs = endMs - performance.now()) {
        if (shouldStop()) throw new Error("Query execution was interrupted");
        const stepMs = Math.min(leftMs, SLEEP_STEP_MS);
        Atomics.wait(cell, 0, 0, stepMs);
        totalSleptMs += stepMs;
      }
      return 0;
    }),
    isDeterministic: false,
  },
};

const ALL: Functions = {
  ...TEXT_FUNCTIONS,
  ...NUMBER_FUNCTIONS,
  ...DATE_CHECKS,
  ...DATE_FUNCTIONS,
  ...JSON_FUNCTIONS,
  ...GROUP_FUNCTIONS,
  ...PATTERN_FUNCTIONS,
  ...FULL_TEXT_FUNCTIONS,
  ...SCHEMA_FUNCTIONS,
  ...SERVER_FUNCTIONS,
  ...VALUE_FUNCTIONS,
};

export const MYSQL_FUNCTIONS: AddedFunctions = new Map<
  string,
  AddedFunction | AddedAggregate | AddedCollation
>([
  ...Object.entries({ ...ALL, ...AGGREGATES }).map(([name, added]) => [PREFIX + name, added] as const),
  ["regexp", REGEXP_OPERATOR],
  [COLLATION, NOCASE_ORDER],
  [UNICODE_COLLATION, UNICODE_ORDER],
  [ORDER_COLLATIONS.general, GENERAL_ORDER],
  [ORDER_COLLATIONS.latin1, LATIN1_ORDER],
  ...Object.entries(PLAIN_ORDERS).map(([order, added]) => [PLAIN_COLLATION + order, added] as const),
  [JSON_COLLATION, {
    compare: (bytes, a, aLength, b, bLength) =>
      comparePrintedJson(bytes.subarray(a, a + aLength), bytes.subarray(b, b + bLength)),
  }],
]);
