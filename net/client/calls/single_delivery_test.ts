import { match, rejects, strictEqual } from "node:assert/strict";
import { connect } from "../client.ts";

const BODY = '{"columns":[],"rows":[],"changes":1,"index":1}';

Deno.test("a write without a key is sent once, even if a reused connection breaks and the port stays open", async () => {
  using listener = Deno.listen({ hostname: "127.0.0.1", port: 0 });
  const inserts: string[] = [];
  const serve = async (connection: Deno.Conn): Promise<void> => {
    let request = "";
    // Leaving the loop closes the connection.
    for await (const chunk of connection.readable) {
      request += new TextDecoder().decode(chunk);
      if (!request.endsWith("}")) continue;
      if (request.includes("INSERT")) return void inserts.push(request);
      request = "";
      await connection.write(
        new TextEncoder().encode(`HTTP/1.1 200 OK\r\ncontent-length: ${BODY.length}\r\n\r\n${BODY}`),
      );
    }
  };
  void (async () => {
    for await (const connection of listener) void serve(connection);
  })();
  const client = connect(`http://127.0.0.1:${listener.addr.port}`, { discover: false, timeoutMs: 60_000 });
  const database = client.database("main");
  await database.execute("CREATE TABLE t (n)");
  await rejects(database.execute("INSERT INTO t VALUES (1)", [], { idempotencyKey: false }), {
    code: "network_error",
    mayHaveCommitted: true,
  });
  strictEqual(inserts.length, 1);
  match(inserts[0]!, /^content-length: \d+/im);
  client.close();
});
