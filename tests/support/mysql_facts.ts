import type { ServerFacts } from "../../net/protocols/mysql/sql/translate.ts";

/** Of a server that knows nothing: for tests of the translation alone. */
export const NO_FACTS: ServerFacts = {
  database: "main",
  variable: () => undefined,
  fact: () => undefined,
  own: () => null,
  table: () => undefined,
  dateTimeColumns: () => new Map(),
  lock: () => null,
};
