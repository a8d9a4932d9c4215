import { deepStrictEqual, equal, rejects } from "node:assert/strict";
import { LIMITS } from "../../../core/base/limits.ts";
import { ManualClock } from "../../../tests/support/manual_clock.ts";
import { ScriptedNode, silence } from "../../../tests/support/scripted_node.ts";
import { spyNode } from "../../../tests/support/spy_node.ts";
import { ADMIN, type Credential } from "../../common/principal.ts";
import type { HttpRequest } from "../http/http_message.ts";
import { dialCluster } from "./dial_cluster.ts";
import { Relay } from "./relay.ts";
import { RELAY_PATH, RELAY_PROTOCOL } from "./relay_protocol.ts";
import { RelayServer } from "./relay_server.ts";
import { RelayedCallers } from "./relayed_callers.ts";

Deno.test("a link needs the admin token, this cluster's ID and a node that is not stopping", async () => {
  const drain = { isStarted: false };
  const server = new RelayServer({ node: { clusterId: "1" }, drain } as never);
  const serve = async ({ path = RELAY_PATH, upgrade = RELAY_PROTOCOL, cluster = "1", id = ADMIN.id }) => {
    const headers = new Map([["upgrade", upgrade], ["walraft-cluster", cluster]]);
    return (await server.serve({ path, headers } as unknown as HttpRequest, { ...ADMIN, id }))?.status;
  };
  equal(await serve({}), 101);
  equal(await serve({ path: "/v1/fleet" }), undefined);
  equal(await serve({ upgrade: "walraft-relay/0" }), undefined);
  await rejects(serve({ id: "other" }), { code: "forbidden" });
  await rejects(serve({ cluster: "2" }), { code: "wrong_cluster" });
  drain.isStarted = true;
  await rejects(serve({}), { code: "stopping" });
});

Deno.test("a relayed certificate must be trusted and name a token, and an open cluster accepts no token", async () => {
  const access = {
    isOpen: false,
    admit: (token: string) => ({ id: token, isEndUser: token === "user" }),
    passwordOf: (id: string) => Promise.resolve(id === "app" ? { principal: { id } } : undefined),
  };
  const certificateName = (chain: string) => chain === "untrusted" ? undefined : chain;
  const callers = new RelayedCallers({ access, certificateName } as never);
  const credentials: (Credential | undefined)[] = [
    ...["app", "unknown", "untrusted"].map((chain) => ({ kind: "certificate", chain } as const)),
    ...["app", "user"].map((token) => ({ kind: "token", token } as const)),
    undefined,
  ];
  const admitted = () =>
    Promise.all(
      credentials.map((each) =>
        Promise.try(() => callers.admit(each, true)).then(({ id }) => id, () => "no")
      ),
    );
  deepStrictEqual(await admitted(), ["app", "no", "no", "app", "no", "no"]);
  access.isOpen = true;
  deepStrictEqual(await admitted(), [ADMIN.id, ADMIN.id, "no", "no", "no", "no"]);
});

Deno.test("dialCluster() tries the next token only after status 401, and limits its wait", async () => {
  await using node = new ScriptedNode();
  const deps = { clock: new ManualClock(), tokens: () => ["old", "new"] };
  await rejects(dialCluster(`${node.url}/path`, "1", deps), /its URL is invalid/);
  for (const [status, tokens] of [[401, ["Bearer old", "Bearer new"]], [404, ["Bearer old"]]] as const) {
    const seen: unknown[] = [];
    node.script = ({ headers }) => {
      seen.push(headers.get("authorization"));
      return new Response(null, { status });
    };
    await rejects(dialCluster(node.url, "1", deps), new RegExp(`status ${status}; `));
    deepStrictEqual(seen, tokens);
    equal(deps.clock.timerCount, 0);
  }
  node.script = (request) => {
    deps.clock.advance(LIMITS.relaySilenceMsMax);
    return silence(request);
  };
  await rejects(dialCluster(node.url, "1", deps), /did not respond within/);
});

Deno.test("only the admin's MySQL connections with the same credential share a relaying node", () => {
  const relay = new Relay({ node: spyNode().node } as never);
  const password = (hash: string): Credential => ({ kind: "password", id: "admin", hash });
  const isShared = (id: string | undefined, first: Credential, second = first) =>
    relay.nodeFor({ ...ADMIN, id, credential: first }) ===
    relay.nodeFor({ ...ADMIN, id, credential: second });
  equal(isShared(ADMIN.id, password("a")), true);
  equal(isShared(ADMIN.id, password("a"), password("b")), false);
  equal(isShared("app", password("a")), false);
  equal(isShared(ADMIN.id, { kind: "token", token: "a" }), false);
});
