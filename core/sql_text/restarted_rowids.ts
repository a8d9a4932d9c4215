import { foldCase, nameOf, tokensOf } from "./sql_tokens.ts";
import { keywordOf } from "./statements.ts";
import { TokenReader } from "./token_reader.ts";

/** The leader parses statements on its main thread, and those that restart rowids are short. */
const LENGTH_MAX = 1_024;
const MAY_RESTART = /^(?:DROP|ALTER|DELETE|UPDATE)$/;

/** Returns the tables, in lowercase, whose rowids may start from a lower number after the statement. */
export function restartedTablesOf(sql: string): readonly string[] | "all" {
  if (sql.length > LENGTH_MAX || !MAY_RESTART.test(keywordOf(sql))) return [];
  const reader = new TokenReader(sql);
  const verb = reader.take("drop table if exists", "drop table", "alter table", "delete from", "update");
  const { schema = "main", name } = (verb && reader.takeQualifiedName()) || {};
  if (name === undefined || schema !== "main") return [];
  if (name === "sqlite_sequence") {
    const strings = [...tokensOf(sql)].filter(({ text }) => text.startsWith("'"));
    return strings.length === 0 ? "all" : strings.map((token) => foldCase(nameOf(token)));
  }
  if (verb === "alter table") return reader.take("rename to") ? [name] : [];
  return verb !== "update" && reader.takeEnd() ? [name] : [];
}
