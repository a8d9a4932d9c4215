/** Expands `sqlc.embed(table)` to columns named `table.column`, so that no column hides another. */
import { foldCase } from "../../../core/sql_text/sql_tokens.ts";
import { quoteName } from "../../../core/sql_text/quote_name.ts";
import { distinctName } from "./parameter_names.ts";
import type { Embed } from "./placeholders.ts";
import type { NamedQuery } from "./query_files.ts";

/** The name of the columns that surround each table's columns in the probe. */
const BOUNDARY = "sqlc.embed()";

/**
 * Only the result's column list needs names. Elsewhere, such as after UNION, `table.*` is enough.
 * @param columnNames compiles a query
 */
export function expandEmbeds(query: NamedQuery, columnNames: (query: NamedQuery) => string[]): NamedQuery {
  const { isWrite, tokens, embeds } = query;
  const outer = tokens.filter(({ depth }) => depth === 0);
  const find = (keyword: RegExp): number | undefined =>
    outer.find(({ text }) => keyword.test(foldCase(text)))?.start;
  const from = isWrite ? find(/^returning$/) ?? query.end : query.start;
  const end = isWrite ? query.end : find(/^(?:union|intersect|except)$/) ?? query.end;
  const named = embeds.filter(({ start }) =>
    start >= from && start < end && outer.some((token) => token.start === start)
  );
  if (named.length === 0) return query;
  const replacing = (sqlOf: (embed: Embed) => string): Embed[] =>
    embeds.map((embed) => named.includes(embed) ? { ...embed, sql: sqlOf(embed) } : embed);
  // SQLite resolves the name, which can be an alias, a view or a subquery. RETURNING allows only a plain `*`.
  const boundary = `NULL AS ${quoteName(BOUNDARY)}`;
  const probed = columnNames({
    ...query,
    end,
    uses: query.uses.filter(({ start }) => start < end),
    embeds: replacing(({ sql }) => `${boundary}, ${isWrite ? "*" : sql}, ${boundary}`),
  });
  const boundaries = probed.flatMap((name, at) => name === BOUNDARY ? at : []);
  const prefixes = new Set<string>();
  return {
    ...query,
    embeds: replacing((embed) => {
      const at = 2 * named.indexOf(embed);
      const prefix = distinctName(embed.table, prefixes);
      return probed.slice(boundaries[at]! + 1, boundaries[at + 1])
        .map((name) => `${quoteName(embed.table)}.${quoteName(name)} AS ${quoteName(`${prefix}.${name}`)}`)
        .join(", ");
    }),
  };
}
