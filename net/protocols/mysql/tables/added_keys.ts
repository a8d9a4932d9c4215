/** Finds the duplicates that SQLite misses when it builds a unique index, because it ignores case only for A to Z. */
import { MysqlFailure } from "../failure.ts";
import { PREFIX } from "../functions/mysql_functions.ts";
import { keyNameOf } from "../sql/definition/names.ts";
import { indexedExpressions, PREFIX_SUFFIX } from "../sql/definition/prefix_keys.ts";
import { hasUnicode } from "../sql/expressions/spellings.ts";
import { quoteName } from "../../../../core/sql_text/quote_name.ts";
import type { TableState } from "../sql/definition/alter_plan.ts";

type Run = (sql: string, parameters?: readonly string[]) => Promise<readonly unknown[][]>;

const KEYS = `SELECT iif(i.origin = 'pk', 'PRIMARY', i.name),
    json_group_array(json_array(k.name, k.coll = 'NOCASE') ORDER BY k.seqno)
  FROM pragma_index_list(?1) i JOIN pragma_index_xinfo(i.name) k
  WHERE i."unique" = 1 AND NOT i.partial AND k.key GROUP BY i.name HAVING max(k.coll = 'NOCASE')`;

export interface DuplicateSearch {
  readonly key: string;
  /** The expression for the duplicate value. */
  readonly entry: string;
  /** The clauses after FROM. They change only if the key's parts or collations do. */
  readonly clauses: string;
}

/** Returns a search for each unique key that ignores case. */
export async function duplicateSearches(run: Run, table: TableState): Promise<readonly DuplicateSearch[]> {
  return (await run(KEYS, [table.name])).map(([index, list]) => {
    const parts: [column: string | null, ignoresCase: number][] = JSON.parse(String(list));
    const expressions = indexedExpressions(table.indexes.find(({ name }) => name === index)?.sql ?? "");
    const values = parts.map(([column], at) => column === null ? expressions[at]! : quoteName(column));
    const entry = values.join(" || '-' || ");
    const isUnicode = values.filter((_, at) => parts[at]![1]).map(hasUnicode).join(" OR ");
    const groups = values.map((sql, at) => parts[at]![1] ? `${PREFIX}fold_case(${sql})` : sql);
    return {
      key: keyNameOf(table.name, String(index).replace(PREFIX_SUFFIX, "")),
      entry,
      clauses: `WHERE (${isUnicode}) AND ${entry} IS NOT NULL GROUP BY ${groups} HAVING count(*) > 1 LIMIT 1`,
    };
  });
}

/**
 * @param before the searches for the table before it was altered
 * @throws MysqlFailure if a new or changed key has a duplicate
 */
export async function requireUniqueKeys(
  run: Run,
  table: TableState,
  before: readonly DuplicateSearch[],
): Promise<void> {
  for (const { key, entry, clauses } of await duplicateSearches(run, table)) {
    if (before.some((each) => each.clauses === clauses)) continue;
    const [found] = await run(`SELECT substr(${entry}, 1, 64) FROM ${quoteName(table.name)} ${clauses}`);
    if (found === undefined) continue;
    throw new MysqlFailure(1062, "23000", `Duplicate entry '${found[0]}' for key '${table.name}.${key}'`);
  }
}
