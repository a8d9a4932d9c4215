import { deepEqual, equal } from "node:assert/strict";
import { type ClusterInfo, WalraftError } from "../../client/mod.ts";
import { ClusterWatch } from "./cluster_watch.ts";
import { statusFrom } from "../../../tests/support/cluster_overviews.ts";

const rejected = (code: string) =>
  new WalraftError({ code, message: code, retry: "safe", mayHaveCommitted: false });

type Nodes = Record<number, ClusterInfo | WalraftError | "frozen" | "waits">;

/** Creates a `ClusterWatch` that polls fake nodes. `nodes` maps each port to its response. */
function watchOn(nodes: Nodes) {
  const asked: string[] = [];
  const ask = (url: string): Promise<ClusterInfo> => {
    asked.push(url);
    const reply = nodes[Number(new URL(url).port)] ?? rejected("network_error");
    if (reply === "frozen" || reply === "waits") return new Promise(() => {});
    return reply instanceof Error ? Promise.reject(reply) : Promise.resolve(reply);
  };
  const isAlive = (url: string): Promise<boolean> => {
    const reply = nodes[Number(new URL(url).port)];
    return reply === "frozen" ? new Promise(() => {}) : Promise.resolve(reply !== undefined);
  };
  let nowMs = 0;
  const watch = new ClusterWatch({
    origin: "http://127.0.0.1:4001",
    ask,
    isAlive,
    nowMs: () => nowMs += 400,
  });
  return { watch, asked, nodes };
}

Deno.test("ClusterWatch fails over when the node that served the page dies, and recovers when it returns", async () => {
  const all = {
    4001: statusFrom(1, { leader: 1 }),
    4002: statusFrom(2, { leader: 1 }),
    4003: statusFrom(3, { leader: 1 }),
  };
  const nodes: Nodes = { ...all };
  const { watch, asked } = watchOn(nodes);
  await watch.look();
  deepEqual(asked, ["http://127.0.0.1:4001"]);
  await watch.look();
  equal(asked.length, 4, "each node is polled once in the second round");

  delete nodes[4001];
  nodes[4002] = statusFrom(2, { leader: 2, term: 3 });
  await watch.look();
  const { connection, isServedByLost, overview } = watch.current;
  deepEqual([connection, isServedByLost, overview?.leaderId], ["connected", true, 2]);
  equal(watch.detour("http://127.0.0.1:4001/v1/me?a=/b"), "http://127.0.0.1:4002/v1/me?a=/b");
  equal(watch.detour("http://127.0.0.1:4003/v1/me"), "http://127.0.0.1:4003/v1/me");

  delete nodes[4002];
  delete nodes[4003];
  await watch.look();
  deepEqual([watch.current.connection, watch.current.overview?.leaderId], ["lost", undefined]);
  equal(watch.current.samples.get(2)?.at(-1)?.state, "unreachable");

  Object.assign(nodes, all);
  await watch.look();
  deepEqual([watch.current.connection, watch.current.isServedByLost], ["connected", false]);
});

Deno.test("ClusterWatch reports a rejected token", async () => {
  const { watch } = watchOn({ 4001: rejected("unauthorized") });
  let changes = 0;
  watch.listen(() => changes++);
  await watch.look();
  deepEqual(
    [watch.current.connection, watch.current.rejection?.code, changes],
    ["refused", "unauthorized", 1],
  );
});

Deno.test("ClusterWatch neither waits for a frozen node nor sends it a second request", async () => {
  const { watch, asked, nodes } = watchOn({
    4001: statusFrom(1, { leader: 1 }),
    4002: statusFrom(2, { leader: 1 }),
    4003: statusFrom(3, { leader: 1 }),
  });
  await watch.look();
  await watch.look();
  nodes[4003] = "frozen";
  nodes[4001] = statusFrom(1, { leader: 1, silence: { 3: 1_100 } });
  await watch.look();
  await watch.look();
  equal(watch.current.overview?.members[2]?.state, "unreachable");
  equal(asked.filter((url) => url.endsWith(":4003")).length, 2);
});

Deno.test("ClusterWatch detects a frozen leader that blocks its followers", async () => {
  const { watch, nodes } = watchOn({
    4001: statusFrom(1, { leader: 1 }),
    4002: statusFrom(2, { leader: 1 }),
    4003: statusFrom(3, { leader: 1 }),
  });
  await watch.look();
  await watch.look();
  Object.assign(nodes, { 4001: "frozen", 4002: "waits", 4003: "waits" });
  await watch.look();
  const { connection, overview } = watch.current;
  deepEqual([connection, overview?.leaderId], ["connected", undefined]);
  deepEqual(overview?.members.map(({ state }) => state), ["unreachable", "follows", "follows"]);
});

Deno.test("ClusterWatch.detour() avoids addresses that only other nodes can reach", async () => {
  const { watch } = watchOn({ 4001: statusFrom(1, { leader: 2, term: 2 }) });
  await watch.look();
  await watch.look();
  const { overview, trouble } = watch.current;
  deepEqual([overview?.leaderId, overview?.votersWorking, trouble], [2, 3, []]);
  equal(watch.detour("http://127.0.0.1:4002/v1/databases"), "http://127.0.0.1:4001/v1/databases");
  equal(watch.detour("http://127.0.0.1:4001/v1/databases"), "http://127.0.0.1:4001/v1/databases");
});
