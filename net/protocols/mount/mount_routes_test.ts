import { deepStrictEqual, notStrictEqual, strictEqual } from "node:assert/strict";
import { Buffer } from "node:buffer";
import { appFixture, request } from "../../../tests/support/http_fixture.ts";
import { CLUSTER_HEADER, encodeMessage, MOUNT_PATH, MOUNT_TYPE } from "../../common/mount_messages.ts";
import { MountRoutes } from "./mount_routes.ts";

Deno.test("MountRoutes: only a valid call for this cluster reaches the node", async () => {
  const calls: unknown[] = [];
  const node = {
    clusterId: "ours",
    runsHere: () => true,
    renewMount: (...given: unknown[]) => calls.push(given),
    accessMount: () => null,
  };
  const { app } = appFixture({ extensions: [new MountRoutes({ nodeFor: () => node as never })] });
  const statusOf = async (method: string, fields: object, headers = {}) => {
    const body = Buffer.concat(encodeMessage({ owner: "o", timeoutMs: 5, ...fields }));
    return (await app(
      request({ target: MOUNT_PATH + method, headers: { "content-type": MOUNT_TYPE, ...headers }, body }),
    )).status;
  };
  strictEqual(await statusOf("toString", {}), 404);
  strictEqual(await statusOf("renew", {}, { "content-type": "text/plain" }), 415);
  notStrictEqual(await statusOf("renew", {}, { [CLUSTER_HEADER]: "theirs" }), 200);
  for (const fields of [{ owner: 1 }, { timeoutMs: -1 }, { timeoutMs: 0.5 }]) {
    strictEqual(await statusOf("renew", fields), 400);
  }
  strictEqual(
    await statusOf("acquire-directory", { key: "k", holder: "h", databases: [{ name: "a" }] }),
    400,
  );
  const statusWith = (change: object) =>
    statusOf("access", { database: "a", access: { path: "/a.db", mode: 0o777, uid: 1, gid: 1, ...change } });
  strictEqual(await statusWith({}), 200);
  // A successor would apply a set-user-ID bit.
  for (
    const change of [
      { mode: 0o4755 },
      { mode: -1 },
      { uid: "root" },
      { path: ["a"] },
      { path: "a".repeat(5_000) },
    ]
  ) {
    strictEqual(await statusWith(change), 400);
  }
  strictEqual(await statusOf("renew", {}, { [CLUSTER_HEADER]: "ours" }), 200);
  deepStrictEqual(calls, [["o", 5, undefined]]);
});
