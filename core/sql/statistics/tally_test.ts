import { equal } from "node:assert/strict";
import { MOUNT_MARK } from "../../sql_text/statement_options.ts";
import { identityOf, keyOf } from "./tally.ts";

Deno.test("a lookup of new rows is internal, but a translated upsert is not", () => {
  equal(identityOf(" SELECT walraft_new.c0 FROM t AS walraft_new").internal, true);
  equal(identityOf(" WITH walraft_rows AS MATERIALIZED (SELECT walraft_new.column1").internal, false);
  equal(identityOf(" WITH s AS (SELECT * FROM sqlite_schema) INSERT INTO t SELECT * FROM s").internal, false);
});

Deno.test("a mount's queries are internal", () => {
  const isInternal = (sql: string) => identityOf(keyOf(sql, "exact")).internal;
  equal(isInternal(`${MOUNT_MARK}SELECT path FROM files`), true);
  equal(isInternal("SELECT path FROM files"), false);
});
