/**
 * Translates CREATE TABLE … LIKE using the source table's stored schema. As in MySQL, foreign keys are not
 * copied.
 */
import type { TableName } from "../grammar/tables.ts";
import { inBackticks, plainName, toBinary } from "../literals.ts";
import type { SqlWriter } from "../sql_writer.ts";
import { splitList } from "../top_level.ts";
import { withoutFormerNames } from "../definition/former_names.ts";
import { timestampTrigger } from "../definition/names.ts";

const QUOTED = '(?:"(?:[^"]|"")*"|`(?:[^`]|``)*`|\\[[^\\]]*\\]|[\\w$\\x80-\\uffff]+)';
const TABLE = new RegExp(`^CREATE\\s+TABLE\\s+${QUOTED}\\s*`, "i");
const INDEX = new RegExp(`^CREATE\\s+(UNIQUE\\s+)?INDEX\\s+${QUOTED}\\s+ON\\s+${QUOTED}\\s*`, "i");
const TIMESTAMP_TRIGGER = new RegExp(
  `\\sSET\\s+(${QUOTED}) = (CURRENT_TIMESTAMP|replace\\(strftime[^;]*) WHERE rowid = new\\.rowid`,
);
const FOREIGN_KEY = new RegExp(`^(?:CONSTRAINT\\s+${QUOTED}\\s+)?FOREIGN\\s+KEY\\b`, "i");
/** Matches a generated check name, which starts with the table's name. */
const CHECK_NAME = /CONSTRAINT [`"][^`"]*(_chk_\d+)[`"] CHECK/g;

/** @param table the translation of `to` */
export function copyTable(
  writer: SqlWriter,
  to: TableName,
  table: string,
  from: TableName,
  isConditional: boolean,
): void {
  const { schema } = writer.existingTable(from);
  const condition = isConditional ? "IF NOT EXISTS " : "";
  writer.table(from.database, from.table);
  for (const { type, name, sql } of schema) {
    const text = toBinary(sql);
    if (type === "table") {
      const body = withoutForeignKeys(withoutFormerNames(text).replace(TABLE, "")).replace(
        CHECK_NAME,
        (_, suffix) => `CONSTRAINT ${inBackticks(plainName(to.table.text) + suffix)} CHECK`,
      );
      writer.add(`CREATE TABLE ${condition}${table} ${body}`);
    } else if (type === "index") {
      const [head, unique = ""] = INDEX.exec(text) ?? [""];
      // A SQLite index named `t.k` represents key `k` of table `t`.
      const key = toBinary(name).replace(`${plainName(from.table.text)}.`, "");
      const own = inBackticks(`${plainName(to.table.text)}.${key}`);
      writer.add(`CREATE ${unique}INDEX ${condition}${own} ON ${to.table.text} ${text.slice(head.length)}`);
    } else {
      const [, column, now] = TIMESTAMP_TRIGGER.exec(text) ?? [];
      if (column !== undefined) {
        writer.add(timestampTrigger(plainName(to.table.text), plainName(column), now!, condition));
      }
    }
  }
}

function withoutForeignKeys(body: string): string {
  const end = body.lastIndexOf(")");
  const parts = splitList(body.slice(1, end)).filter((part) => !FOREIGN_KEY.test(part));
  return `(${parts.join(",\n")})${body.slice(end + 1)}`;
}
