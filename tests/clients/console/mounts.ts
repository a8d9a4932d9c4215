/** Browser tests for the console's view of a mount. */
import { deepEqual, doesNotMatch, equal } from "node:assert/strict";
import { CHUNK_BITS, SCHEMA } from "../../../core/mount/directory/stored_format.ts";
import type { Mounts } from "../../../core/service/mounts.ts";
import { connect } from "../../../net/client/mod.ts";
import { connectMounts } from "../../../net/mount/connection/mount_connection.ts";
import { ProcessCluster } from "../../cluster/process_cluster.ts";
import { directoryRequest, mountDirectory } from "../../support/mounted_file.ts";
import { hasBrowser } from "../console_browser.ts";
import { sharedBrowser } from "./fixtures.ts";

/** Only a hang takes this long. */
const WAIT_MS = 120_000;

/** Acts as the owner web1 and the standby web2, whose calls outlast a busy machine's delays. */
async function startMount(url: string) {
  const real = connectMounts({ urls: [url] });
  const mounts: Mounts = {
    ...real,
    acquireMount: (request) => real.acquireMount(request, WAIT_MS),
    recordMount: (owner, record) => real.recordMount(owner, record, WAIT_MS),
    fenceMount: (owner, database) => real.fenceMount(owner, database, WAIT_MS),
    readMount: (request) => real.readMount(request, WAIT_MS),
    commitMount: (part) => real.commitMount(part, WAIT_MS),
  };
  const { owner } = await mounts.acquireMount(directoryRequest("web1"), WAIT_MS);
  const polls: Promise<unknown>[] = [];
  const timer = setInterval(() => {
    const standby = { ...directoryRequest("web2"), position: 2 };
    polls.push(
      Promise.allSettled([
        real.renewMount(owner, WAIT_MS, { position: 2 }),
        real.acquireMount(standby, WAIT_MS),
      ]),
    );
  }, 500);
  return {
    mounts,
    async stop() {
      clearInterval(timer);
      // A late poll would make the standby the owner.
      await Promise.all(polls);
      await real.releaseMount(owner, WAIT_MS);
    },
    [Symbol.dispose]() {
      clearInterval(timer);
      real.close();
    },
  };
}

Deno.test({
  name: "the console shows a mount as a whole, and offers no write that the mount's databases reject",
  ignore: !hasBrowser,
  fn: async () => {
    await using cluster = await ProcessCluster.start(1, ["--exit-with-parent", "--retain", "1h"]);
    const { url } = cluster.nodes[0]!;
    const browser = await sharedBrowser();
    using running = await startMount(url);
    const { files } = await mountDirectory(running.mounts);
    const { index } = await connect(url).describeDatabase("files");
    const beforeFiles = `timeline/files/${new Date().toISOString()}/${index}`;
    await files.commit(`${SCHEMA.join(";")};
      INSERT INTO files (path, inode, size) VALUES (CAST('<b>é</b>.db' AS BLOB), 1, 512);
      INSERT INTO chunks (key, data) VALUES (1 << ${CHUNK_BITS}, CAST('SQLite format 3' || char(0) AS BLOB))`);

    const page = await browser.open(`${url}/console/#/cluster/shop`);
    const show = (hash: string) => page.page.goto(`${url}/console/#/${hash}`);
    await page.see(
      /files files\s+shop data.db\s+SQLite databases among its files: <b>é<\/b>.db\s+web1\s+web2 current/,
    );
    await show("data/files/files");
    await page.see("files is mounted by web1, together with shop.");
    await page.see("<b>é</b>.db");
    doesNotMatch(await page.text(), /Add row|Import/);
    equal((await page.page.$$("main b")).length, 0);
    await show("access/files");
    await page.see("Download files.db");
    doesNotMatch(await page.text(), /Drop files/);
    await show(beforeFiles);
    await page.see("Branch…");
    doesNotMatch(await page.text(), /undo later changes/);

    await running.stop();
    await page.see("files is from a mount, together with shop, and is not mounted now.");
    await page.click("Keep this, undo later changes");
    await page.see(/only part of a mount, which also has shop\.[^]*walraft rollback files --with shop/);
    await show("data/shop/t");
    await page.see("Read-only: only a mount can write");
    await show("cluster/shop");
    await page.see("Stopped");
    deepEqual(page.faults, []);
  },
});
