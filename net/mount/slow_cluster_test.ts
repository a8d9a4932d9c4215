import { deepStrictEqual, equal, rejects } from "node:assert/strict";
import { NodeError } from "../../core/base/errors.ts";
import { Unreachable } from "../../core/base/failures/slow_leader.ts";
import { LeaseExpired } from "../../core/mount/lease.ts";
import type { Mounts } from "../../core/service/mounts.ts";
import { mountRequest } from "../../tests/support/mounted_file.ts";
import { WalraftError } from "../client/mod.ts";
import type { MountContext } from "./mount_options.ts";
import { retryCommand, retryStart } from "./slow_cluster.ts";

const TAKEN = new NodeError("database_mounted", "web1 has mounted main");
const EXPIRED = new Error("Cannot import", { cause: new LeaseExpired("not renewed") });

/** The first report interrupts the mount. */
function contextWith(response: NodeError): MountContext {
  const stop = new AbortController();
  return {
    cluster: { acquireMount: () => Promise.reject(response) } as Partial<Mounts> as Mounts,
    queries: { pageCountOf: () => Promise.resolve(1), query: () => Promise.resolve([]) },
    report: () => stop.abort(),
    signal: stop.signal,
  };
}

/** Whether a start that got this response, and then failed, would be repeated. */
function isRepeated(response: NodeError, failure: Error, step?: "query" | "serve"): Promise<boolean> {
  return retryStart(contextWith(response), async ({ cluster, queries }, onServe) => {
    await cluster.acquireMount(mountRequest("web2", "main"), 1).catch(() => {});
    if (step === "query") await queries.pageCountOf("main");
    if (step === "serve") onServe();
    throw failure;
  }).then(() => true, () => false);
}

Deno.test("retryStart() repeats a transient failure between the first response and the application's start", async () => {
  const slow = new NodeError("timeout", "slow");
  const unreachable = new Unreachable("timeout", "refused");
  const query = new WalraftError({
    code: "statement_timeout",
    message: "",
    retry: "never",
    mayHaveCommitted: false,
  });
  const repeated = [
    isRepeated(TAKEN, EXPIRED),
    isRepeated(TAKEN, query),
    isRepeated(TAKEN, unreachable),
    isRepeated(slow, slow),
    isRepeated(unreachable, slow, "query"),
  ];
  const final = [
    isRepeated(unreachable, unreachable),
    isRepeated(new NodeError("no_leader", "wait"), slow),
    isRepeated(TAKEN, EXPIRED, "serve"),
    isRepeated(TAKEN, new NodeError("forbidden", "no")),
    isRepeated(TAKEN, new NodeError("disk_full", "no")),
    isRepeated(TAKEN, new Error("a local problem")),
  ];
  deepStrictEqual(await Promise.all(repeated), repeated.map(() => true));
  deepStrictEqual(await Promise.all(final), final.map(() => false));
});

Deno.test("retryCommand() repeats a command only if its lease expired, and only twice", async () => {
  for (const [failure, expected] of [[EXPIRED, 3], [new NodeError("timeout", "slow"), 1]] as const) {
    let attempts = 0;
    await rejects(retryCommand(contextWith(TAKEN), () => (attempts++, Promise.reject(failure))), failure);
    equal(attempts, expected);
  }
});
