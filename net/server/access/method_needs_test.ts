/** Tests that each method applies its revocation strategy. `revocation_test.ts` tests the strategies on a cluster. */
import { deepStrictEqual, equal, rejects } from "node:assert/strict";
import { NodeError } from "../../../core/base/errors.ts";
import type { NodeService } from "../../../core/service/node_service.ts";
import { spyNode } from "../../../tests/support/spy_node.ts";
import { grantedNode } from "./granted_node.ts";
import { NEEDS, type Rule } from "./method_needs.ts";

const RULES = Object.entries(NEEDS).filter(([, rule]) => rule !== "nothing") as [keyof NodeService, Rule][];
const REQUEST = {
  database: "shop",
  sql: "SELECT 1",
  statements: [],
  databases: [],
  owner: "1.a:shop",
  timeoutMs: 9,
};
const revoked = () => Promise.reject(new NodeError("unauthorized", "revoked"));

/** Calls a method as an administrator whose credential has these methods. */
function call(name: keyof NodeService, stored: object, result: unknown = {}) {
  const spy = spyNode({ [name]: () => Promise.resolve(result), changeIndex: () => 7 });
  const credential = { forLeader: () => "credential", recheck: () => {}, ...stored } as never;
  const node = grantedNode(
    spy.node,
    { id: "id", role: "admin", grants: [] },
    () => {},
    undefined,
    credential,
  );
  const response = (node[name] as (...given: unknown[]) => Promise<unknown>)(REQUEST, {});
  return { response, calls: () => JSON.stringify(spy.calls) };
}

Deno.test("only the listed methods need more than read permission and rely on the node's own copy of the tokens", () => {
  const isRead = ({ need }: Rule): boolean =>
    typeof need === "string" && /^(token|name|state|read)$/.test(need);
  deepStrictEqual(
    RULES.filter(([, rule]) => rule.revocation === "local" && !isRead(rule)).map(([name]) => name).join(" "),
    "cancel metrics forward handleForwarded",
  );
});

Deno.test("a method that confirms its credential first does not run after a revocation", async () => {
  for (const [name] of RULES.filter(([, { revocation }]) => revocation === "first")) {
    const { response, calls } = call(name, { checkCurrent: revoked });
    await rejects(response, { code: "unauthorized" }, name);
    equal(calls(), "[]", name);
  }
});

Deno.test("a method that is checked afterward withholds and releases its result after a revocation", async () => {
  const released: string[] = [];
  for (const [name] of RULES.filter(([, { revocation }]) => typeof revocation === "object")) {
    const release = () => released.push(name);
    const result = {
      fields: { spooled: { id: 1 } },
      chunks: { return: release },
      rest: { return: release },
      close: release,
    };
    const { response, calls } = call(name, { recheck: revoked }, result);
    await rejects(response, { code: "unauthorized" }, name);
    if (calls().includes("closeSpooled")) release();
  }
  deepStrictEqual(released, ["query", "backup", "diff", "openPages", "exportReplica", "openPageWriter"]);
});

Deno.test("a method that the leader checks sends its credential", async () => {
  // A transaction sends it with each statement.
  for (
    const [name] of RULES.filter(([name, { revocation }]) =>
      revocation === "leader" && name !== "beginTransaction"
    )
  ) {
    const { response, calls } = call(name, {});
    await response;
    equal(calls().includes('"credential":"credential"'), true, name);
  }
});
