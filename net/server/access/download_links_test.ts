import { deepStrictEqual, match, rejects, strictEqual, throws } from "node:assert/strict";
import { FakeNodeService } from "../../../tests/support/fake_node_service.ts";
import { ManualClock } from "../../../tests/support/manual_clock.ts";
import { NodeCluster } from "../../../tests/support/node_cluster.ts";
import { SeededRandom } from "../../../tests/support/seeded_random.ts";
import { LIMITS } from "../../../core/base/limits.ts";
import { DownloadLinks } from "./download_links.ts";
import { ADMIN } from "../../common/principal.ts";

const DOWNLOAD = { principal: ADMIN, database: "shop", query: "as_of=7" };

async function withLinks(body: (cluster: NodeCluster, links: DownloadLinks[]) => Promise<void>) {
  const cluster = await NodeCluster.start(2);
  const { clock } = cluster.network;
  await body(cluster, [1, 2].map((id) => new DownloadLinks(cluster.node(id), clock, new SeededRandom(id))));
  await cluster.close();
}

Deno.test("a link works once on any node, and HEAD does not consume it", async () => {
  await withLinks(async (cluster, [own, other]) => {
    const id = own!.make(DOWNLOAD);
    match(id, /^1-[\w-]{32}$/);
    deepStrictEqual(await cluster.finish(other!.take(id, true)), DOWNLOAD);
    deepStrictEqual(await cluster.finish(other!.take(id, false)), DOWNLOAD);
    for (const links of [own!, other!]) {
      await rejects(cluster.finish(links.take(id, false)), {
        code: "not_found",
        message: /ask for a new one/,
      });
    }
    for (const wrong of ["", "1-x", `9-${id.slice(2)}`, `2-${id.slice(2)}`]) {
      await rejects(cluster.finish(own!.take(wrong, false)), { code: "not_found" });
    }
  });
});

Deno.test("one token cannot use up the links of other tokens or the admin", async () => {
  await withLinks(async (_, [links]) => {
    for (const [id, count] of [["0123456789ab", 500], [undefined, 188]] as const) {
      const principal = { id, role: "client", grants: [{ database: "shop", right: "read" }] } as const;
      for (let i = 0; i < count; i++) {
        links!.make({ ...DOWNLOAD, principal });
      }
      throws(() => links!.make({ ...DOWNLOAD, principal }), { code: "queue_full" });
    }
    deepStrictEqual(await links!.take(links!.make(DOWNLOAD), false), DOWNLOAD);
  });
});

Deno.test("links expire after a minute and are limited in number", async () => {
  await withLinks(async (cluster, [links]) => {
    const [first = ""] = Array.from({ length: LIMITS.downloadLinksMax }, () => links!.make(DOWNLOAD));
    throws(() => links!.make(DOWNLOAD), { code: "queue_full" });
    await cluster.advance(LIMITS.downloadLinkMsMax);
    await rejects(cluster.finish(links!.take(first, false)), { code: "not_found" });
    strictEqual(typeof links!.make(DOWNLOAD), "string");
  });
});

Deno.test("each link lasts exactly a minute, and a malformed ID is not sent to any node", async () => {
  const [node, clock] = [new FakeNodeService(), new ManualClock()];
  const links = new DownloadLinks(node, clock, new SeededRandom(1));
  const first = links.make(DOWNLOAD);
  clock.advance(1);
  const second = links.make({ ...DOWNLOAD, database: "blog" });
  clock.advance(LIMITS.downloadLinkMsMax - 1);
  await rejects(links.take(first, true), { code: "not_found" });
  strictEqual((await links.take(second, true)).database, "blog");
  for (const id of [`0${second}`, `${second}x`, `x${second}`]) {
    await rejects(links.take(id, true), { code: "not_found", cause: undefined });
  }
});

Deno.test("signed tokens with different grants have separate shares, and expired links free a share", () => {
  const clock = new ManualClock();
  const links = new DownloadLinks(new FakeNodeService(), clock, new SeededRandom(1));
  const make = (database: string, id?: string) =>
    links.make({ ...DOWNLOAD, principal: { id, role: "client", grants: [{ database, right: "read" }] } });
  for (let i = 0; i < LIMITS.downloadLinksMax / 2; i++) make("shop");
  const limit = { name: "downloadLinksMax", value: 1_000 };
  throws(() => make("shop"), { code: "queue_full", message: /500 unused links/, details: { limit } });
  for (const id of [make("blog"), make("shop", "0123456789ab")]) match(id, /^1-/);
  clock.advance(LIMITS.downloadLinkMsMax);
  match(make("shop"), /^1-/);
});
