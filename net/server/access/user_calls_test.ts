import { deepStrictEqual, rejects, strictEqual } from "node:assert/strict";
import { LIMITS } from "../../../core/base/limits.ts";
import { spyNode } from "../../../tests/support/spy_node.ts";
import { UserCalls } from "./user_calls.ts";

function open() {
  const pending: PromiseWithResolvers<unknown>[] = [];
  const wait = () => pending[pending.push(Promise.withResolvers()) - 1]!.promise;
  const { node } = spyNode({ query: wait, write: wait, writeOutcome: wait });
  const limits = new UserCalls();
  const call = (subject: string, method: "query" | "write" | "writeOutcome", bytes = 0) => {
    const statement = { sql: "x".repeat(bytes), parameters: [] };
    const request = method === "write" ? { statements: [statement] } : statement;
    return Promise.resolve(limits.limit(node, subject)[method](request as never));
  };
  return { pending, call };
}

const tooMany = (name: string, value: number) => ({
  code: "queue_full",
  details: { limit: { name, value } },
});

Deno.test("UserCalls limits the number of each user's calls, and frees a slot however a call ends", async () => {
  const { pending, call } = open();
  const methods = ["query", "write", "writeOutcome"] as const;
  const [first, second] = Array.from(
    { length: LIMITS.userCallsMax },
    (_, at) => call("ann", methods[at % 3]!),
  );
  pending[0]!.resolve("result");
  pending[1]!.reject(new TypeError("failed"));
  strictEqual(await first, "result");
  await rejects(second!, TypeError);
  for (const subject of ["ann", "ann", "bob"]) void call(subject, "query");
  const rejected = methods.map((method) => call("ann", method));
  strictEqual(pending.length, LIMITS.userCallsMax + 3);
  await Promise.all(rejected.map((each) => rejects(each, tooMany("user_calls", LIMITS.userCallsMax))));
});

Deno.test("UserCalls admits a call while the user's calls in progress are below the size limit", async () => {
  const { pending, call } = open();
  const [, last] = [call("ann", "query", LIMITS.userCallBytesMax - 1), call("ann", "write", 1)];
  const rejected = call("ann", "writeOutcome");
  strictEqual(pending.length, 2);
  await rejects(rejected, tooMany("user_call_bytes", LIMITS.userCallBytesMax));
  pending[1]!.resolve(undefined);
  await last;
  const next = call("ann", "query", 1);
  const excess = call("ann", "writeOutcome");
  strictEqual(pending.length, 3);
  await rejects(excess, { code: "queue_full" });
  pending[2]?.resolve("result");
  deepStrictEqual(await next, "result");
});
