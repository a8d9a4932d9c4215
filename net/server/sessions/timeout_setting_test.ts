/** Tests raised statement timeouts from the client to the executor, on in-process nodes with a manual clock. */
import { deepStrictEqual, match, ok, rejects, strictEqual, throws } from "node:assert/strict";
import { NodeError } from "../../../core/base/errors.ts";
import { LIMITS } from "../../../core/base/limits.ts";
import { replacing } from "../../../core/base/replacing.ts";
import type { NodeService } from "../../../core/service/node_service.ts";
import { ClientCluster, manualRuntime } from "../../../tests/support/client_cluster.ts";
import { NodeCluster } from "../../../tests/support/node_cluster.ts";
import { openAccess } from "../../../tests/support/open_access.ts";
import { Client } from "../../client/client.ts";
import { timeoutPragma } from "../../../core/sql_text/statement_timeout.ts";
import { fetchFrom } from "../../embedded/app_fetch.ts";
import { createApp } from "../http/app.ts";
import { TimeoutSetting } from "./timeout_setting.ts";

const HOUR_MS = 3_600_000;
const INSERT = "INSERT INTO t VALUES (1)";

Deno.test("PRAGMA statement_timeout takes whole milliseconds, within the client's limit", () => {
  const parse = (rest: string) => timeoutPragma(`/* a */ pragma STATEMENT_TIMEOUT${rest}`);
  deepStrictEqual(["", "=5;", " ('0') -- b"].map(parse), [{ ms: undefined }, { ms: 5 }, { ms: 0 }]);
  for (const rest of ["=-1", "=1.5", "='5s'", "=1; DROP TABLE t", "s"]) strictEqual(parse(rest), undefined);
  const setting = new TimeoutSetting({ role: "client" });
  setting.set(0);
  throws(() => setting.set(LIMITS.requestMsMax + 1), { code: "forbidden" });
  strictEqual(setting.ms, LIMITS.requestMsMax);
});

Deno.test("only an administrator exceeds 10 minutes, and migrations get the longest timeout by default", async () => {
  const cluster = await NodeCluster.start(1);
  const { clock } = cluster.network;
  const timeouts: number[] = [];
  const node = replacing<NodeService>(cluster.node(1), {
    write(request) {
      if (request.database.startsWith("shop")) timeouts.push(request.timeoutMs);
      return cluster.node(1).write(request);
    },
  });
  const access = openAccess(node, clock, "first");
  const runtime = manualRuntime(clock, fetchFrom(createApp({ clock, version: "test", access })));
  for (const role of ["admin", "client"] as const) {
    const grants = [{ database: "shop*", right: "schema" }] as const;
    const { token } = await cluster.finish(
      access.tokens.create({ role, grants, expiresMs: undefined, note: "" }),
    );
    const db = new Client("http://127.0.0.1:8001", { token }, runtime).database(`shop-${role}`);
    await cluster.finish(db.migrate(["CREATE TABLE t (a)", `PRAGMA statement_timeout = 90000; ${INSERT}`]));
    await cluster.finish(db.execute(INSERT, [], { timeoutMs: HOUR_MS }));
    const { rows } = await cluster.finish(db.query("SELECT a FROM t", [], { timeoutMs: 2 ** 40 }));
    strictEqual(rows.length, 2);
  }
  deepStrictEqual(timeouts, [LIMITS.adminRequestMsMax, 90_000, HOUR_MS, 600_000, 90_000, 600_000]);
  await cluster.close();
});

Deno.test("a raised timeout holds for libSQL streams on a follower and for the client's transactions", async () => {
  const cluster = await NodeCluster.start(2);
  const fixture = new ClientCluster(cluster);
  await cluster.execute("CREATE TABLE t (a)");
  const send = async (baton: string | undefined, ...texts: string[]) => {
    const body = JSON.stringify({
      baton,
      requests: texts.map((sql) => ({ type: "execute", stmt: { sql } })),
    });
    return await (await fixture.fetch(2, "/v1/databases/main/v3/pipeline", { method: "POST", body })).json();
  };
  const slowly = async <T>(run: () => Promise<T>): Promise<T> => {
    cluster.member(1).writerGate.hold();
    const result = run();
    await cluster.advance(33_000, 100);
    cluster.member(1).writerGate.release();
    return await cluster.finish(result);
  };
  const { baton } = await slowly(() =>
    send(undefined, "PRAGMA statement_timeout = 0", "CREATE INDEX i ON t (a)")
  );
  const { results } = await slowly(() => send(baton, "DROP INDEX i", "PRAGMA statement_timeout = soon"));
  strictEqual(results[0].type, "ok");
  match(results[1].error.message, /whole number of milliseconds/);
  const row = await cluster.finish(
    fixture.db.transaction((tx) => tx.first("PRAGMA statement_timeout"), { timeoutMs: HOUR_MS }),
  );
  ok(Number(row!.statement_timeout) > LIMITS.requestMsMax);
  await rejects(cluster.finish(fixture.db.batch(["PRAGMA statement_timeout = 0"])), /request's timeout/);
  await cluster.close();
});

Deno.test("TimeoutSetting names its own syntax only in a statement timeout, and never shortens a commit", () => {
  const setting = new TimeoutSetting({ role: "admin" }, "SET x");
  for (const [ms, commitMs] of [[1, LIMITS.requestMsDefault], [0, LIMITS.adminRequestMsMax]] as const) {
    setting.set(ms);
    deepStrictEqual([setting.commitMs, setting.isDefault], [commitMs, false]);
  }
  const timedOut = new NodeError("statement_timeout", "raise the timeout", { field: "f" });
  throws(() => setting.rethrow(timedOut), {
    message: "raise the timeout with `SET x`",
    details: { field: "f" },
  });
  for (const error of [new NodeError("timeout", "raise the timeout"), undefined]) {
    throws(() => setting.rethrow(error), (thrown) => thrown === error);
  }
});
