import assert from "node:assert/strict";
import { LIMITS } from "../../../core/base/limits.ts";
import { NodeCluster } from "../../../tests/support/node_cluster.ts";
import { openAccess } from "../../../tests/support/open_access.ts";
import { ADMIN, type Grant, type Principal } from "../../common/principal.ts";
import { PatternWaits } from "./pattern_waits.ts";

const ADD = `CALL jobs.add('{"name":"mail"}')`;

/** Starts a cluster, and long polls on its last node. */
async function bench(size: number) {
  const cluster = await NodeCluster.start(size);
  const { clock } = cluster.network;
  const access = openAccess(cluster.node(size), clock, "first");
  const waits = new PatternWaits(clock);
  const wait = (principal: Principal, pattern = "team-*", limit = 100) => {
    const selection = { node: access.nodeFor(principal), principal, names: ["mail"], databases: [pattern] };
    return waits.wait(selection, limit, 1_000, undefined);
  };
  const tokenOf = async (...grants: Grant[]): Promise<Principal> => {
    const token = { role: "client", grants, note: "", expiresMs: undefined } as const;
    return { ...token, id: (await cluster.finish(access.tokens.create(token))).id };
  };
  return { cluster, access, waits, wait, tokenOf };
}

Deno.test("a follower lists only the databases in which the token may take jobs, in rotation", async () => {
  const { cluster, access, waits, wait, tokenOf } = await bench(2);
  for (const name of ["a", "b", "c", "d", "e"]) await cluster.execute(ADD, `team-${name}`);
  const worker = await tokenOf(
    { database: "team-a", right: "write" },
    { database: "team-b", right: "read" },
    { database: "team-c", right: "call" },
    { database: "team-d", right: "call", modules: ["jobs"] },
    { database: "idle-*", right: "write" },
  );
  await cluster.finish(wait(worker));
  await cluster.advance(100);
  assert.deepEqual((await cluster.finish(wait(worker))).sort(), ["team-a", "team-d"]);
  const turns = await cluster.finish(Promise.all([wait(worker, "team-*", 1), wait(worker, "team-*", 1)]));
  assert.deepEqual(turns.flat().sort(), ["team-a", "team-d"]);
  const reader = await tokenOf({ database: "team-*", right: "read" });
  await assert.rejects(wait(reader), { code: "forbidden" });

  const revoked = assert.rejects(wait(worker, "idle-*"), { code: "unauthorized" });
  await cluster.finish(access.tokens.revoke(worker.id!));
  await cluster.execute(ADD, "idle-a");
  await cluster.finish(revoked);
  waits.stop();
  await cluster.close();
});

Deno.test("a node without a leader fails an empty long poll, so that the worker moves on", async () => {
  const { cluster, waits, wait } = await bench(2);
  assert.deepEqual(await cluster.finish(wait(ADMIN)), []);
  cluster.crash(1);
  await assert.rejects(cluster.finish(wait(ADMIN)), { retry: "safe" });
  waits.stop();
  await cluster.boot(1);
  await cluster.close();
});

Deno.test("one token may use half of a node's selections, and unused ones are replaced", async () => {
  const { cluster, waits, wait } = await bench(1);
  const polls = Array.from({ length: LIMITS.jobSelectionsMax / 2 }, (_, i) => wait(ADMIN, `team-${i}-*`));
  await assert.rejects(wait(ADMIN), { code: "queue_full" });
  await cluster.finish(Promise.all([...polls, wait({ ...ADMIN, id: undefined })]));
  assert.deepEqual(await cluster.finish(wait(ADMIN)), []);
  waits.stop();
  await assert.rejects(wait(ADMIN), { code: "stopping" });
  await cluster.close();
});
