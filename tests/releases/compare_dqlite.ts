/** Sends the dqlite tester's generated requests to a release and to the present code. */
import { isDeepStrictEqual } from "node:util";
import type { Response } from "../../net/protocols/dqlite/codec/response.ts";
import { send, stepsOf } from "../dqlite/differential_steps.ts";
import { Corrections } from "./announced.ts";
import type { Versions } from "./release_node.ts";

/** Stops at the first difference, because the rows may differ afterward. Returns it unless it is a listed correction. */
export async function compareDqlite({ release, present }: Versions, seed: number): Promise<string[]> {
  using stack = new DisposableStack();
  const clients = [await release.openDqlite(`dqlite${seed}`), await present.openDqlite(`dqlite${seed}`)];
  for (const client of clients) stack.defer(() => client.close());
  for (const step of stepsOf(seed)) {
    const [before, now] = await Promise.all(clients.map((client) => send(client, step)));
    if (isDeepStrictEqual(withoutMessage(before!), withoutMessage(now!))) continue;
    if (new Corrections().namesDqlite(step.sql)) return [];
    return [Deno.inspect({ step, release: before, walraft: now }, { depth: 5 })];
  }
  return [];
}

function withoutMessage(response: Response): Response {
  return response.kind === "failure" ? { ...response, message: "" } : response;
}
