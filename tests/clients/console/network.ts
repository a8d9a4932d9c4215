/**
 * Checks in a real browser that the Content Security Policy and CORS let the console fail over to another
 * node.
 */
import { deepEqual, match } from "node:assert/strict";
import { connect } from "../../../net/client/mod.ts";
import { eventually, ProcessCluster } from "../../cluster/process_cluster.ts";
import { freePorts } from "../../support/free_ports.ts";
import { hasBrowser } from "../console_browser.ts";
import { sharedBrowser, sharedCluster, TOKEN } from "./fixtures.ts";

/** Runs in the page. Sends an authenticated request and returns the response body, or "refused" if it fails. */
const ASK = (url: string, token: string) =>
  fetch(url, { headers: { authorization: `Bearer ${token}` } }).then(
    (response) => response.text(),
    () => "refused",
  );

/** Runs in the page. Uploads a file and returns the status and the number of bytes reported as sent. */
const UPLOAD = (url: string, token: string, bytes: number[]) =>
  new Promise((resolve) => {
    // deno-lint-ignore no-explicit-any -- of the browser, whose types are not loaded
    const request = new (globalThis as any).XMLHttpRequest();
    let sent = 0;
    request.upload.onprogress = (event: { loaded: number }) => sent = event.loaded;
    request.onloadend = () => resolve([request.status, sent]);
    request.open("PUT", url);
    request.setRequestHeader("authorization", `Bearer ${token}`);
    request.setRequestHeader("content-type", "application/vnd.sqlite3");
    request.send(new Blob([new Uint8Array(bytes)]));
  });

/** Runs in the page. Clicks a link to the URL. */
const FOLLOW = (url: string) => {
  // deno-lint-ignore no-explicit-any -- of the browser, whose types are not loaded
  const link = (globalThis as any).document.createElement("a");
  link.href = url;
  link.click();
};

Deno.test({
  name: "the console can call, upload to and download from other nodes, but no other origin",
  ignore: !hasBrowser,
  fn: async () => {
    const cluster = await sharedCluster();
    const [first, second] = cluster.nodes as [typeof cluster.nodes[0], typeof cluster.nodes[0]];
    const main = connect(first!.url, { token: TOKEN }).database("main");
    await main.execute("CREATE TABLE t (a)");
    const file = await new Response(main.backup()).bytes();
    await using stranger = Deno.serve(
      { hostname: "127.0.0.1", port: freePorts(1), onListen: () => {} },
      () => new Response("stranger", { headers: { "access-control-allow-origin": "*" } }),
    );
    const browser = await sharedBrowser();
    const opened = await browser.open(`http://localhost:${first!.httpPort}/`);
    const { page } = opened;
    // Because the sign-in field has the focus, the console does not reload the page when a request is
    // blocked.
    await opened.see("Token");
    match(page.url(), /\/console\/$/);

    match(await page.evaluate(ASK, `${second!.url}/v1/cluster`, TOKEN), /"cluster_id"/);
    deepEqual(await page.evaluate(ASK, `http://127.0.0.1:${stranger.addr.port}/`, TOKEN), "refused");
    const upload = await page.evaluate(UPLOAD, `${second!.url}/v1/databases/copy`, TOKEN, [...file]);
    deepEqual(upload, [200, file.length]);

    const { path } = await main.backupLink();
    const directory = await Deno.makeTempDir({ prefix: "walraft-download-" });
    const devtools = await page.createCDPSession();
    await devtools.send("Browser.setDownloadBehavior", {
      behavior: "allow",
      browserContextId: page.browserContext().id!,
      downloadPath: directory,
    });
    await page.evaluate(FOLLOW, second!.url + path);
    await eventually("the download has finished", async () => {
      deepEqual(await Deno.readFile(`${directory}/main.db`), file);
      return true;
    });
    match(page.url(), /\/console\//, "the download does not navigate away");
    await Deno.remove(directory, { recursive: true });

    await first!.kill();
    match(await page.evaluate(ASK, `${second!.url}/v1/databases/copy`, TOKEN), /"name":"copy"/);
  },
});

Deno.test({
  name: "the console can reach nodes that joined after it was opened",
  ignore: !hasBrowser,
  fn: async () => {
    await using cluster = await ProcessCluster.start(1, ["--exit-with-parent"]);
    const browser = await sharedBrowser();
    const page = await browser.open(`${cluster.nodes[0]!.url}/console/`);
    await page.see("1 node online");
    const second = cluster.addNode();
    second.start();
    await cluster.ready();
    await eventually("the page can reach the new node", async () => {
      return /"cluster_id"/.test(await page.page.evaluate(ASK, `${second.url}/v1/cluster`, ""));
    });
  },
});
