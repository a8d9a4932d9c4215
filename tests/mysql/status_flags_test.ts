import { strictEqual } from "node:assert/strict";
import { Command, Status } from "../../net/protocols/mysql/packets/protocol.ts";
import { packet } from "./packet_client.ts";
import { withClient } from "./with_server.ts";

Deno.test("the status flags show an open transaction, because drivers skip COMMIT without one", async () => {
  await withClient(async (client) => {
    const steps = [
      ["CREATE TABLE t (a INT)", Status.autocommit],
      ["BEGIN", Status.autocommit | Status.inTransaction],
      ["COMMIT", Status.autocommit],
      ["SET autocommit = 0", 0],
      ["INSERT INTO t VALUES (1)", Status.inTransaction],
      ["ROLLBACK", 0],
    ] as const;
    for (const [sql, expected] of steps) {
      await client.send(packet(Uint8Array.of(Command.query, ...new TextEncoder().encode(sql)), 0));
      const [_ok, _changes, _insertId, flags] = (await client.next())!.payload;
      strictEqual(flags, expected, sql);
    }
  });
});
