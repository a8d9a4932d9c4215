/** Finds the tables whose rows an INSERT, CREATE TABLE … AS or CREATE VIEW statement takes. */
import { TokenReader } from "../../../sql_text/token_reader.ts";

export interface CopySources {
  /** The table that an INSERT or REPLACE writes to. */
  readonly into: string | undefined;
  /** Lowercase names, which may also be views or common table expressions. */
  readonly sources: readonly string[];
}

/** After these words, a comma no longer separates tables. */
const ENDS_TABLES = /^(?:select|values|with|where|group|window|order|limit|returning)$/;
const AGGREGATE = /^(?:count|sum|total|avg|min|max)$/;
/** With one of these words, a query that calls an aggregate function can return several rows. */
const YIELDS_MANY = /^(?:group|over|union)$/;

/** The state of one level of parentheses. */
interface Level {
  /** False in an expression, where a subquery only filters rows or supplies a value. */
  readonly yieldsRows: boolean;
  isListingTables: boolean;
  /** Whether the parentheses hold the only argument of an aggregate function. */
  isAggregate: boolean;
}

/** A list of values and a summary such as `SELECT count(*)` have no sources. */
export function copySourcesOf(sql: string): CopySources {
  const reader = new TokenReader(sql);
  const levels: Level[] = [{ yieldsRows: true, isListingTables: false, isAggregate: false }];
  const sources = new Set<string>();
  let into: string | undefined;
  let [previous, expectsTable, hasAggregate, yieldsMany] = ["", false, false, false];
  for (let token = reader.next(); token !== undefined; token = reader.next()) {
    const word = token.text.toLowerCase();
    const level = levels.at(-1)!;
    const isOutermost = levels.length === 1;
    if (word === "(") {
      const yieldsRows = expectsTable || (level.yieldsRows && /^(?:as|materialized)$/.test(previous));
      const isAggregate = isOutermost && AGGREGATE.test(previous);
      levels.push({ yieldsRows, isListingTables: expectsTable, isAggregate });
    } else if (word === ")" && !isOutermost) {
      hasAggregate = levels.pop()!.isAggregate || hasAggregate;
    } else if (word === ",") {
      level.isAggregate = false;
    } else if (isOutermost && word === "into") {
      into = reader.takeQualifiedName()?.name;
    } else if (word === "from" && previous !== "distinct") {
      level.isListingTables = level.yieldsRows;
    } else if (ENDS_TABLES.test(word)) {
      level.isListingTables = false;
    }
    yieldsMany ||= isOutermost && YIELDS_MANY.test(word);
    const separatesTables = word === "join" || word === "," || (word === "from" && previous !== "distinct");
    expectsTable = word === "(" ? expectsTable : separatesTables && level.isListingTables;
    previous = word;
    if (!expectsTable || /^(?:select|values|with)$/i.test(reader.peek()?.text ?? "")) continue;
    const table = reader.takeQualifiedName();
    if (table !== undefined) sources.add(table.name);
    expectsTable = table === undefined;
  }
  return { into, sources: hasAggregate && !yieldsMany ? [] : [...sources] };
}
