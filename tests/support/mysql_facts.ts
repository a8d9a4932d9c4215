import type { ServerFacts } from "../../net/protocols/mysql/sql/translate.ts";

/** Empty server state, for tests that only translate SQL. */
export const NO_FACTS: ServerFacts = {
  database: "main",
  variable: () => undefined,
  fact: () => undefined,
  own: () => null,
  table: () => undefined,
  dateTimeColumns: () => new Map(),
  lock: () => null,
};
