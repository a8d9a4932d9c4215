import { rejects, strictEqual } from "node:assert/strict";
import { manualRuntime } from "../../../tests/support/client_cluster.ts";
import { ManualClock } from "../../../tests/support/manual_clock.ts";
import { Client } from "../client.ts";

Deno.test("a backup that is cut off fails with the node's reason, or else with a network error", async () => {
  const failure = { code: "disk_full", message: "No space" };
  for (
    const [id, explanation, code] of [
      ["1-2", Response.json({ failure }), "disk_full"],
      ["1-2", Response.json({ failure: null }), "network_error"],
      ["1-2", new Response("", { status: 404 }), "network_error"],
      [undefined, Response.json({ failure }), "network_error"],
    ] as const
  ) {
    let askedId: string | null | undefined;
    const runtime = manualRuntime(new ManualClock(), (url) => {
      if (url.includes("/backup-failure")) {
        askedId = new URL(url).searchParams.get("id");
        return Promise.resolve(explanation);
      }
      const body = new ReadableStream({ pull: (controller) => controller.error(new TypeError("reset")) });
      return Promise.resolve(
        new Response(body, { headers: id === undefined ? {} : { "walraft-backup": id } }),
      );
    });
    await rejects(Array.fromAsync(new Client("http://a", {}, runtime).database("shop").backup()), { code });
    strictEqual(askedId, id);
  }
});
