import { NO_TABLE } from "../../net/protocols/mysql/sql/table_facts.ts";
import type { ServerFacts } from "../../net/protocols/mysql/sql/translate.ts";

/** Empty server state, for tests that only translate SQL. */
export const NO_FACTS: ServerFacts = {
  database: "main",
  countsFound: true,
  variable: () => undefined,
  fact: () => undefined,
  own: () => null,
  table: () => NO_TABLE,
  lock: () => null,
};
