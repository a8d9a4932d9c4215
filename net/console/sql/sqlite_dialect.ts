import { SQLDialect } from "@codemirror/lang-sql";
import { KEYWORDS } from "../../../core/sql_text/sql_keywords.ts";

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
