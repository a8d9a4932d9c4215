import { SQLDialect } from "@codemirror/lang-sql";

/**
 * The keywords from https://www.sqlite.org/lang_keywords.html. Keywords are omitted if walraft rejects the
 * statements that use them.
 */
const KEYWORDS =
  `abort action add after all alter always analyze and as asc autoincrement before begin between by
cascade case cast check collate column commit conflict constraint create cross current current_date current_time
current_timestamp default deferrable deferred delete desc distinct do drop each else end escape except exclude
exclusive exists explain fail filter first following for foreign from full generated glob group groups having if
ignore immediate in index indexed initially inner insert instead intersect into is isnull join key last left like
limit match materialized natural no not nothing notnull null nulls of offset on or order others outer over partition
plan pragma preceding primary query raise range recursive references regexp reindex release rename replace restrict
returning right rollback row rows savepoint select set strict table then ties to transaction trigger unbounded union
unique update using vacuum values view virtual when where window with without`;

const FUNCTIONS =
  `abs avg ceil changes char coalesce concat concat_ws count cume_dist date datetime dense_rank
exp first_value floor format glob group_concat hex ifnull iif instr json json_array json_array_length json_each
json_extract json_group_array json_group_object json_object json_set json_tree json_type json_valid jsonb lag
last_insert_rowid last_value lead length ln log lower ltrim max min mod nth_value ntile nullif octet_length
percent_rank pow printf quote random randomblob rank replace round row_number rtrim sign sqrt strftime string_agg
substr sum time timediff total trim typeof unhex unicode unixepoch upper zeroblob`;

/** Autocompletion encloses identifiers in standard double quotes. */
export const SQLITE_DIALECT: SQLDialect = SQLDialect.define({
  keywords: KEYWORDS.replace(/\n/g, " "),
  builtin: FUNCTIONS.replace(/\n/g, " "),
  types: "any blob int integer numeric real text",
  operatorChars: "*+-%<>!=&|/~",
  identifierQuotes: '"`[',
  caseInsensitiveIdentifiers: true,
  specialVar: "@:?$",
});
