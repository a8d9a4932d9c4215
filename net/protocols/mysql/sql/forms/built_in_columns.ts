/** Rules out column names for the sources whose columns the translator does not know. */
import type { Source } from "../expressions/scope.ts";
import type { Token } from "../grammar/statement.ts";
import { keyOf } from "../literals.ts";

const JSON_COLUMNS = "key value type atom id parent fullkey path json root rowid";
const SCHEMA_COLUMNS = "type name tbl_name rootpage sql rowid";
const PRAGMA_COLUMNS =
  "arg schema cid name type notnull dflt_value pk hidden ncol wr strict seq seqno unique origin " +
  "partial desc coll key id table from to on_update on_delete match parent fkid file builtin enc narg flags rowid";

const BUILT_IN: readonly (readonly [table: RegExp, columns: ReadonlySet<string>])[] = [
  [/^jsonb?_(?:each|tree)$/, new Set(JSON_COLUMNS.split(" "))],
  [/^sqlite_(?:schema|master)$/, new Set(SCHEMA_COLUMNS.split(" "))],
  [/^pragma_\w+_(?:list|x?info|check)$/, new Set(PRAGMA_COLUMNS.split(" "))],
];

/**
 * Returns `Source.mayHave` for one of SQLite's built-in tables, or for a subquery.
 * @param readsOtherTables whether the subquery reads a table that is not built in, whose columns `*` may select
 */
export function possibleColumns(table: Token, readsOtherTables: boolean): Source["mayHave"] {
  if (table.kind === "group") {
    return readsOtherTables ? undefined : (key) => /^column\d+$/.test(key) || mentions(table.inner, key);
  }
  const columns = builtInColumns(table);
  return columns && ((key) => columns.has(key));
}

export function builtInColumns({ text }: Token): ReadonlySet<string> | undefined {
  const key = keyOf(text);
  return BUILT_IN.find(([table]) => table.test(key))?.[1];
}

function mentions(tokens: readonly Token[], key: string): boolean {
  return tokens.some((token) =>
    token.kind === "group"
      ? mentions(token.inner, key)
      : token.text.toLowerCase().includes(key) || builtInColumns(token)?.has(key) === true
  );
}
