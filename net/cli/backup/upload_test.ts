import { deepStrictEqual, rejects } from "node:assert/strict";
import { emptyDatabasePage } from "../../../core/pages/database_header.ts";
import { capturedContext } from "../../../tests/support/captured_context.ts";
import { failing, returning, stubContext } from "../../../tests/support/stub_client.ts";
import { restorePast } from "./restore_past.ts";
import { openSource } from "./source.ts";
import { upload } from "./upload.ts";

const FILE = emptyDatabasePage(512);

/** Uploads the first bytes of `FILE` from a pipe. */
async function send(length: number, respond: () => Promise<unknown>): Promise<unknown> {
  const restore = (body: ReadableStream) => Array.fromAsync(body).then(respond, failing("network_error"));
  const context = stubContext({ database: () => ({ restore }) });
  const source = await openSource("-", capturedContext({ input: FILE.slice(0, length) }));
  return await upload(context.client, "shop", source, { timeoutMs: 1, ifUnchangedSince: 0 }, context);
}

Deno.test("upload() aborts if a pipe ends early, and explains only an unknown outcome", async () => {
  await rejects(send(511, returning({})), /truncated/);
  await rejects(send(512, failing("commit_unknown")), /outcome is unknown/);
  await rejects(send(512, failing("not_leader", "query.if_unchanged_since")), { message: "not_leader" });
});

Deno.test("a source detects a change of only its size, its time or its identity", async () => {
  const path = Deno.makeTempFileSync();
  const write = (file: string, text: string, time: number): void => {
    Deno.writeTextFileSync(file, text);
    Deno.utimeSync(file, time, time);
  };
  for (const [file, text, time] of [[path, "ab", 1], [path, "b", 2], [`${path}-new`, "b", 1]] as const) {
    write(path, "a", 1);
    const source = await openSource(path, capturedContext());
    await source.checkUnchanged();
    write(file, text, time);
    Deno.renameSync(file, path);
    await rejects(source.checkUnchanged(), /modified/);
  }
  Deno.removeSync(path);
});

Deno.test("restore --as-of keeps a copy only of a retained database that it replaces", async () => {
  for (
    const [replace, retainMs, describeDatabase, expected] of [
      [true, 1, returning({}), [true]],
      [false, 1, returning({}), [false]],
      [true, 0, returning({}), [false]],
      [true, 1, failing("data_damaged"), [false]],
      [true, 1, failing("no_leader"), []],
    ] as const
  ) {
    const kept: boolean[] = [];
    const restoreAsOf = (_: unknown, options: object): Promise<never> => {
      kept.push("keepAs" in options);
      return failing("commit_unknown")();
    };
    const context = stubContext({
      cluster: returning({ retainMs }),
      describeDatabase,
      database: () => ({ restoreAsOf }),
    });
    const options = { database: "shop", from: undefined, asOf: 1, replace, keepCopy: true, timeoutMs: 1 };
    await rejects(restorePast(options, context), /outcome is unknown|no_leader/);
    deepStrictEqual(kept, expected);
  }
});
