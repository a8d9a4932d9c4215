import { deepStrictEqual, strictEqual, throws } from "node:assert/strict";
import { Buffer } from "node:buffer";
import { LIMITS } from "../../../../core/base/limits.ts";
import { ClientMemory, Kept } from "../../../server/sessions/client_memory.ts";
import { failureOf } from "../failure_codes.ts";
import { PayloadReader } from "../packets/payload_reader.ts";
import { PreparedStatement } from "../sql/prepared_statement.ts";
import type { ServerFacts } from "../sql/sql_writer.ts";
import { PreparedStatements } from "./prepared_statements.ts";

Deno.test("a connection holds as many prepared statements as in MySQL, and then fails with its error", () => {
  const statements = new PreparedStatements(new Kept(new ClientMemory(), () => "main"));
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

Deno.test("a long parameter arrives whole or fails its execution, and its memory is released", () => {
  const memory = new ClientMemory({ ...LIMITS, keptBytesMax: 10_000 });
  const statements = new PreparedStatements(new Kept(memory, () => "main"));
  const statement = new PreparedStatement("SELECT ?", { database: "main" } as ServerFacts);
  throws(() => statements.add(statement, LIMITS.parametersPerStatementMax + 1), { number: 1390 });
  const id = statements.add(statement, 1);
  const idleBytes = memory.kept.bytes;
  const send = (chunk: Buffer | string, parameter = 0): void =>
    statements.take(
      new PayloadReader(Buffer.concat([Buffer.of(id, 0, 0, 0, parameter, 0), Buffer.from(chunk)])),
    );
  /** Binds the string "v", unless chunks were sent. */
  const execute = (): unknown =>
    statements.execution(new PayloadReader(Buffer.of(id, 0, 0, 0, 0, 1, 0, 0, 0, 0, 1, 0xfe, 0, 1, 0x76)))
      .values;
  for (const chunk of ["a", "b"]) send(chunk);
  deepStrictEqual([execute(), execute()], [["ab"], ["v"]]);
  for (
    const [bytes, error] of [
      [10_000, { code: "queue_full" }],
      [LIMITS.valueBytesMax, {
        number: 1153,
      }],
    ] as const
  ) {
    for (const chunk of ["a", Buffer.alloc(bytes), "b"]) send(chunk);
    strictEqual(memory.kept.bytes, idleBytes);
    throws(execute, error);
  }
  send("a");
  statements.reset(id);
  send("no such parameter", 1);
  strictEqual(memory.kept.bytes, idleBytes);
  send("a");
  statements.remove(id);
  statements.remove(id);
  send("a");
  strictEqual(memory.kept.bytes, 0);
  throws(execute, { number: 1243 });
});
