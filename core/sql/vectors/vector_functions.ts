import type { AddedFunction, DistanceFunction } from "../engine.ts";
import type { SqlValue } from "../values.ts";
import { CHECK_SEARCH, checkSearch, READ_ROW, readRow } from "./vector_search.ts";
import { formatVector, toVector } from "./vector_values.ts";

function unary(run: (value: SqlValue) => SqlValue): AddedFunction {
  return { isDeterministic: true, place: "executor", argumentCount: 1, run: ([value = null]) => run(value) };
}

/** The vector functions by lowercase name. */
export const VECTOR_FUNCTIONS = new Map<string, AddedFunction | DistanceFunction>([
  ["vector", unary(toVector)],
  ["vector32", unary(toVector)],
  ["vector_extract", unary((value) => formatVector(toVector(value)))],
  ["vector_distance_cos", { metric: "cosine" }],
  ["vector_distance_l2", { metric: "l2" }],
  [CHECK_SEARCH, { isDeterministic: true, place: "executor", argumentCount: 4, run: checkSearch }],
  [READ_ROW, { isDeterministic: true, place: "executor", argumentCount: 3, run: readRow }],
]);
