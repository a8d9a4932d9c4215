import { globOf } from "../sql_text/like_as_glob.ts";
import type { AddedFunction } from "./engine.ts";

/** The function `GLOB_OF_LIKE`. Its arguments are strings or NULL. */
export const GLOB_OF_LIKE_FUNCTION: AddedFunction = {
  isDeterministic: true,
  place: "executor",
  run: ([pattern = null, escape]) => {
    if (typeof escape === "string" && (escape.length > 2 || [...escape].length !== 1)) {
      throw new Error("ESCAPE expression must be a single character");
    }
    return pattern === null || escape === null ? null : globOf(String(pattern), escape?.toString());
  },
};
