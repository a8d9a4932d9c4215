/** Nodes exchange spooled results, so the calls and the layout of MySQL's parts must not change. */
import { deepEqual } from "node:assert/strict";
import {
  encodeExactly,
  type PeerMethod,
  type PeerMethods,
  servePeerCall,
} from "../../core/node/calls/peer_calls.ts";
import { MysqlResultWriter } from "../../net/protocols/mysql/packets/result_writer.ts";

function partOf(isPrepared: boolean): string {
  const writer = new MysqlResultWriter(isPrepared);
  writer.beginRows([{ name: "n", declaredType: "int" }, { name: "s", declaredType: "text" }]);
  writer.startRow();
  writer.integer(12);
  writer.text(Uint8Array.of(0x61));
  writer.startRow();
  writer.real(0.5);
  writer.null();
  return writer.takeRows().toHex();
}

const call = <M extends PeerMethod>(request: PeerMethods[M]["request"], timeoutMs = 30_000) =>
  encodeExactly({ timeoutMs, request });

Deno.test("spooled results match v10/spooled_result.json", async () => {
  const request = {
    database: "shop",
    sql: "SELECT * FROM t",
    parameters: [],
    level: "linearizable",
    format: "mysql",
    rowShape: "arrays",
    timeoutMs: 30_000,
    spooling: { stallMs: 30_000, totalMs: 3_600_000 },
  } as const;
  const query = call<"query">(request, 3_600_000);
  const fields = {
    format: "mysql",
    count: 0,
    bytes: Uint8Array.of(1),
    spooled: { holder: 1, id: 7, partCount: 2 },
  };
  const handlers = { query: () => Promise.resolve({ fields, index: 9, ageMs: 0 }) };
  deepEqual({
    query: query.toHex(),
    query_response: (await servePeerCall(handlers, { id: 2 }, "query", query)).toHex(),
    read_spooled: call<"read_spooled">({ id: 7, part: 1 }).toHex(),
    close_spooled: call<"close_spooled">({ id: 7 }).toHex(),
    mysql_part: partOf(false),
    mysql_prepared_part: partOf(true),
  }, JSON.parse(Deno.readTextFileSync(new URL("v10/spooled_result.json", import.meta.url))));
});
