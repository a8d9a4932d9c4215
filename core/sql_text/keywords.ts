/** Searches SQL for keywords. A pattern would also match inside comments, strings and names. */
import { foldCase, tokensOf } from "./sql_tokens.ts";

/** Returns a test of whether SQL contains these lowercase keywords in a row, as in `hasKeywords("do", "update")`. */
export function hasKeywords(...keywords: readonly [string, ...string[]]): (sql: string) => boolean {
  const mention = new RegExp(keywords.at(-1)!, "i");
  return (sql) => {
    if (!mention.test(sql)) return false;
    const latest: string[] = [];
    for (const { text } of tokensOf(sql)) {
      if (latest.push(text) > keywords.length) latest.shift();
      const isMatch = keywords.every((keyword, at) =>
        latest[at]?.length === keyword.length && foldCase(latest[at]) === keyword
      );
      if (isMatch) return true;
    }
    return false;
  };
}

/** Replaces each comment with a space, so that a pattern that starts at a token can match the following ones. */
export function withoutComments(sql: string): string {
  if (!sql.includes("--") && !sql.includes("/*")) return sql;
  let [text, previousEnd] = ["", 0];
  for (const token of tokensOf(sql)) {
    text += token.start > previousEnd ? ` ${token.text}` : token.text;
    previousEnd = token.end;
  }
  return text;
}
