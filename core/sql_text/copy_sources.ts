/** Finds the tables whose rows an INSERT or CREATE TABLE … AS statement takes. */
import { keywordOf } from "./statements.ts";
import { schemaStatementOf } from "./temporary_names.ts";
import { TokenReader } from "./token_reader.ts";

/** All names are in lowercase. */
export interface Copy {
  readonly into: string;
  /** The column list of an INSERT, if it has one. */
  readonly columns: readonly string[] | undefined;
  /** These may also be views or common table expressions. */
  readonly sources: readonly string[];
  /** Whether the query has no join, compound or common table expression, any of which could repeat a row. */
  readonly isPlain: boolean;
}

const MAY_COPY = /^(?:INSERT|REPLACE|WITH|CREATE)$/;
/** After these words, a comma no longer separates tables. */
const ENDS_TABLES = /^(?:select|values|with|where|group|window|order|limit|returning)$/;

/** The state of one level of parentheses. */
interface Level {
  /** False in an expression, where a subquery only filters rows or supplies a value. */
  readonly yieldsRows: boolean;
  isListingTables: boolean;
}

/** Returns undefined unless the statement stores the rows of a query on other tables. */
export function copyOf(sql: string): Copy | undefined {
  if (!MAY_COPY.test(keywordOf(sql)) || !/\bSELECT\b/i.test(sql)) return undefined;
  const created = schemaStatementOf(sql);
  if (created !== undefined && created.type !== "table") return undefined;
  const reader = new TokenReader(sql);
  const levels: Level[] = [{ yieldsRows: true, isListingTables: false }];
  const sources = new Set<string>();
  let into = created?.name;
  let columns: string[] | undefined;
  let [previous, expectsTable, isPlain] = ["", false, true];
  for (let token = reader.next(); token !== undefined; token = reader.next()) {
    const word = token.text.toLowerCase();
    const level = levels.at(-1)!;
    const isOutermost = levels.length === 1;
    const isFrom = word === "from" && previous !== "distinct";
    if (word === "(") {
      const yieldsRows = expectsTable || (level.yieldsRows && /^(?:as|materialized)$/.test(previous));
      levels.push({ yieldsRows, isListingTables: expectsTable });
    } else if (word === ")" && !isOutermost) {
      levels.pop();
    } else if (isOutermost && word === "into") {
      into = reader.takeQualifiedName()?.name;
      columns = takeColumns(reader);
    } else if (isFrom) {
      level.isListingTables = level.yieldsRows;
    } else if (ENDS_TABLES.test(word)) {
      level.isListingTables = false;
    }
    const joins = (word === "join" || word === ",") && level.isListingTables;
    isPlain &&= !joins && !(level.yieldsRows && (word === "union" || word === "with"));
    expectsTable = word === "(" ? expectsTable : joins || (isFrom && level.isListingTables);
    previous = word;
    if (!expectsTable || /^(?:select|values|with)$/i.test(reader.peek()?.text ?? "")) continue;
    const table = reader.takeQualifiedName();
    if (table !== undefined && table.name !== into) sources.add(table.name);
    expectsTable = table === undefined;
  }
  return into === undefined || sources.size === 0
    ? undefined
    : { into, columns, sources: [...sources], isPlain };
}

function takeColumns(reader: TokenReader): string[] | undefined {
  if (reader.take("as")) reader.next();
  if (!reader.take("(")) return undefined;
  const columns: string[] = [];
  do columns.push(reader.takeName() ?? ""); while (reader.take(","));
  reader.take(")");
  return columns;
}
