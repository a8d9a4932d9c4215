/** Translates `MATCH (a, b) AGAINST ('words')` to a function that searches each row without an index. */
import { called, grouped, made, type Token } from "./statement.ts";

/** @param text the group after AGAINST: the search terms followed by the search mode */
export function searched(columns: Token, text: Token, gap: string): Token {
  const mode = text.inner.findIndex(({ word }) => word === "IN" || word === "WITH");
  const words = mode < 0 ? text.inner : text.inner.slice(0, mode);
  const isBoolean = text.inner.some(({ word }, at) => at > mode && word === "BOOLEAN");
  const whole = called("CONCAT_WS", [made("sqlite", "' '", "")], columns.inner);
  const flag = made("sqlite", isBoolean ? "1" : "0", "");
  return grouped(called("MATCH_AGAINST", whole, words, [flag]), gap === "" ? " " : gap);
}
