import { deepStrictEqual, equal, rejects } from "node:assert/strict";
import { NodeError } from "../../../core/base/errors.ts";
import { GrpcStatus } from "./grpc_status.ts";
import { Claim } from "./claim.ts";
import type { WriterResponse } from "./page_writers.ts";

type Step = readonly [kind: string, response: Partial<WriterResponse> | Error];

const REQUEST = { database: "main", holder: "a test", principal: "" };
const WRITES = [{ offset: 0, data: new Uint8Array(4_096) }];
const LOST = new NodeError("not_leader", "The leader is gone");
/** The claim starts at index 5, and the first leader logs its commit at index 7 in term 2. */
const BEGUN: readonly Step[] = [["open", { member: 1, id: "a", index: 5, term: 1 }]];
const LOGGED: readonly Step[] = [...BEGUN, ["commit", { index: 7, term: 2 }], ["settle", LOST]];

/** Commits once against a fake leader that returns the scripted responses in order. */
async function commitOver(steps: readonly Step[]): Promise<Claim> {
  const left = [...steps];
  const ask = (_to: unknown, kind: string): Promise<WriterResponse> => {
    const [expected, response] = left.shift()!;
    equal(kind, expected);
    if (response instanceof Error) return Promise.reject(response);
    return Promise.resolve({ member: 1, id: "", index: 0, term: 0, pageSize: 4_096, ...response });
  };
  const claim = await Claim.open(REQUEST, { ask });
  await claim.commit(5, WRITES).finally(() => deepStrictEqual(left, []));
  return claim;
}

Deno.test("Claim learns the outcome of a commit from the next leader (promise 5)", async () => {
  equal((await commitOver([...LOGGED, ["open", { index: 7, term: 2 }]])).index, 7);
  // The commit was lost, so the claim retries it.
  const again = [["commit", { index: 9, term: 3 }], ["settle", {}]] as const;
  equal((await commitOver([...LOGGED, ["open", { index: 5, term: 1 }], ...again])).index, 9);
});

Deno.test("Claim is lost if another client has written", async () => {
  const lost = { status: GrpcStatus.failedPrecondition };
  for (const newest of [{ index: 7, term: 3 }, { index: 8, term: 2 }]) {
    await rejects(commitOver([...LOGGED, ["open", newest], ["close", {}]]), lost);
  }
  await rejects(
    commitOver([...BEGUN, ["commit", LOST], ["open", { index: 7, term: 2 }], ["close", {}]]),
    lost,
  );
});

Deno.test("Claim does not recover after it is canceled or its database is dropped", async () => {
  for (const code of ["cancelled", "database_not_found"] as const) {
    const ended = new NodeError(code, "The mount ended");
    await rejects(commitOver([...BEGUN, ["commit", ended]]), { status: GrpcStatus.failedPrecondition });
  }
});

Deno.test("Claim does not retry a rejected commit", async () => {
  const rejection = new NodeError("database_full", "Too large");
  await rejects(commitOver([...BEGUN, ["commit", rejection]]), rejection);
});
