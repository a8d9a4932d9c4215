/** The failures of each step that replaces a database and keeps a copy. */
import { deepStrictEqual, match, rejects, strictEqual } from "node:assert/strict";
import { failing, returning, stubContext } from "../../../tests/support/stub_client.ts";
import { Client, WalraftError } from "../../client/mod.ts";
import { type Keeping, replaceKeepingCopy, wouldLoseHistory } from "./kept_copy.ts";

type Step = () => Promise<unknown>;

/** @param uploads the outcomes of the first uploads; later ones succeed */
function start(uploads: Step[], backup: Step = failing("forbidden")) {
  const calls: string[] = [];
  const record = (call: string, step: Step = returning({})): Promise<unknown> => {
    calls.push(call);
    return step();
  };
  const context = stubContext({
    cluster: returning({}),
    database: () => ({
      backup: () => ({ [Symbol.asyncIterator]: () => ({ next: () => record("backup", backup) }) }),
    }),
  });
  const send = (keeping: Keeping) => record(["shop", ...Object.keys(keeping)].join(" "), uploads.shift());
  const replace = (isEmpty = false) =>
    replaceKeepingCopy({ database: "shop", timeoutMs: 1, send }, isEmpty, context);
  return { calls, context, replace };
}

Deno.test("a replacement is not repeated after an unknown outcome or an unrelated failure", async () => {
  const uncertain = (["database_exists", "forbidden"] as const).map((code) => () =>
    Promise.reject(new WalraftError({ code, message: "", retry: "never", mayHaveCommitted: true }))
  );
  const unrelated = (["commit_unknown", "not_leader", "database_full"] as const).map((code) =>
    failing(code, "keep_as")
  );
  for (const upload of [...uncertain, ...unrelated]) {
    const { calls, replace } = start([upload]);
    await rejects(replace(), WalraftError);
    deepStrictEqual(calls, ["shop keepAs"]);
  }
});

Deno.test("a taken name for the copy is skipped, and a rejected copy causes a warning", async () => {
  const { calls, context, replace } = start([failing("database_exists"), failing("bad_request", "name")]);
  await replace();
  deepStrictEqual(calls, ["shop keepAs", "shop keepAs", "shop"]);
  match(context.output.err, /no copy .* permits no rollback/);
});

Deno.test("a database is not emptied if the download of its copy fails or is interrupted", async () => {
  for (const code of ["network_error", "forbidden"] as const) {
    const { calls, context, replace } = start([failing("forbidden")], failing(code));
    if (code === "forbidden") context.interrupt();
    await rejects(replace(true));
    strictEqual(calls.includes("shop"), false);
  }
});

Deno.test("no copy is made of a database that has moved to another cluster", async () => {
  const { calls, context, replace } = start([failing("database_moved")]);
  Object.assign(Client.depsOf(context.client).runner.router.routes, { of: () => ({}) });
  await rejects(replace(), { code: "database_moved" });
  deepStrictEqual(calls, ["shop"]);
});

Deno.test("wouldLoseHistory() requires --retain without an archive, and fails if the cluster does", async () => {
  const ask = (cluster: Step, name = "shop") => wouldLoseHistory(name, stubContext({ cluster }));
  strictEqual(await ask(returning({ retainMs: 1 })), true);
  strictEqual(await ask(returning({ retainMs: 1 }), "_walraft"), false);
  for (
    const cluster of [
      returning({ retainMs: 1, archive: {} }),
      returning({ retainMs: 0 }),
      failing("forbidden"),
    ]
  ) {
    strictEqual(await ask(cluster), false);
  }
  await rejects(ask(failing("timeout")), { code: "timeout" });
});
