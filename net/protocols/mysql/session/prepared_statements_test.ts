import { strictEqual } from "node:assert/strict";
import { ClientMemory, Kept } from "../../../server/sessions/client_memory.ts";
import { failureOf } from "../failure_codes.ts";
import { PreparedStatement } from "../sql/prepared_statement.ts";
import type { ServerFacts } from "../sql/sql_writer.ts";
import { PreparedStatements } from "./prepared_statements.ts";

Deno.test("a connection holds as many prepared statements as in MySQL, and then fails with its error", () => {
  const statements = new PreparedStatements(new Kept(new ClientMemory()));
  let count = 0;
  try {
    for (;;) {
      count = statements.add(new PreparedStatement("SELECT 1", { database: "main" } as ServerFacts), 0);
    }
  } catch (error) {
    strictEqual(failureOf(error).number, 1461);
  }
  strictEqual(count, 16_382);
});
