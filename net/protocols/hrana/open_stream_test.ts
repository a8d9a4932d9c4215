import { deepStrictEqual } from "node:assert/strict";
import { ClientCluster } from "../../../tests/support/client_cluster.ts";
import { NodeCluster } from "../../../tests/support/node_cluster.ts";
import { HranaHttp } from "./http.ts";
import { ADMIN } from "../../common/principal.ts";

Deno.test("a response marks its connection as preferred while the stream stays open", async () => {
  const cluster = await NodeCluster.start(1);
  await cluster.execute("CREATE TABLE t (a)");
  const http = new HranaHttp(new ClientCluster(cluster).serve(cluster.member(1)), "0");
  const send = async (...requests: object[]) => {
    const body = new TextEncoder().encode(JSON.stringify({ requests }));
    const headers = new Map([["content-type", "application/json"]]);
    const request = {
      method: "POST",
      path: "/v2/pipeline",
      query: "",
      headers,
      body,
      signal: new AbortController().signal,
    };
    return (await cluster.finish(http.serve(request as never, ADMIN, undefined as never)!)).continues;
  };
  const begin = { type: "execute", stmt: { sql: "BEGIN" } };
  deepStrictEqual([await send(begin), await send(begin, { type: "close" })], [true, undefined]);
  await cluster.close();
});
