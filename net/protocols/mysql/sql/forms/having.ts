/**
 * In MySQL, HAVING without GROUP BY filters on the result columns. SQLite allows HAVING only in aggregate
 * queries.
 */
import { type Clause, listOf } from "../grammar/clauses.ts";
import { grouped, made, type Token } from "../grammar/statement.ts";
import { isName } from "../grammar/tables.ts";
import { plainName } from "../literals.ts";

type Tokens = readonly Token[];

const SUMS_UP =
  /^(?:AVG|BIT_AND|BIT_OR|BIT_XOR|COUNT|GROUP_CONCAT|JSON_ARRAYAGG|JSON_OBJECTAGG|MAX|MIN|STD|STDDEV|SUM|TOTAL|VARIANCE|VAR_POP)$/;

/** Moves the HAVING condition of a non-aggregate query into its WHERE clause. */
export function withoutHaving(clauses: readonly Clause[]): readonly Clause[] {
  const at = clauses.findIndex(({ name }) => name === "HAVING");
  if (at < 0) return clauses;
  const start = clauses.findLastIndex(({ name }, place) => place < at && name === "SELECT");
  const own = clauses.slice(start, at);
  const [select] = own;
  if (select === undefined || own.some(({ name }) => name === "GROUP") || sumsUp(select.body)) return clauses;
  const condition = withColumns(clauses[at]!.body, columnsOf(select.body));
  const where = own.find(({ name }) => name === "WHERE");
  const both = where === undefined
    ? condition
    : [grouped(where.body, " "), made("word", "AND"), grouped(condition, " ")];
  const changed = { name: "WHERE", head: [made("word", "WHERE")], body: both };
  return [
    ...clauses.slice(0, start),
    ...own.filter((clause) => clause !== where),
    changed,
    ...withoutHaving(clauses.slice(at + 1)),
  ];
}

function sumsUp(tokens: Tokens): boolean {
  return tokens.some(({ word, inner }, at) =>
    (SUMS_UP.test(word) && tokens[at + 1]?.kind === "group") ||
    (inner.length > 0 && inner[0]!.word !== "SELECT" && sumsUp(inner))
  );
}

/** Maps each column alias to its expression. */
function columnsOf(tokens: Tokens): ReadonlyMap<string, Tokens> {
  const columns = new Map<string, Tokens>();
  for (const column of listOf(tokens)) {
    const [before, name] = column.slice(-2);
    if (name === undefined || before === undefined || !(isName(name) || name.kind === "string")) continue;
    if (before.kind === "symbol") continue;
    columns.set(plainName(name.text).toLowerCase(), column.slice(0, before.word === "AS" ? -2 : -1));
  }
  return columns;
}

function withColumns(tokens: Tokens, columns: ReadonlyMap<string, Tokens>): Tokens {
  return tokens.map((token, at) => {
    if (token.kind === "group") return { ...token, inner: withColumns(token.inner, columns) };
    const isAlone = isName(token) && tokens[at - 1]?.word !== "." && tokens[at + 1]?.word !== "." &&
      tokens[at + 1]?.kind !== "group";
    const value = isAlone ? columns.get(plainName(token.text).toLowerCase()) : undefined;
    return value === undefined ? token : grouped(value, token.gap);
  });
}
