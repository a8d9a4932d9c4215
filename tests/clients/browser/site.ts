/** Three nodes that run the recipes of docs/browser.md, and a web page that uses a follower. */
import { ok } from "node:assert/strict";
import { Buffer } from "node:buffer";
import { generateKeyPairSync, sign } from "node:crypto";
import type { Page } from "puppeteer-core";
import { PERMISSIONS } from "../../../net/cli/self_command.ts";
import { connect } from "../../../net/client/mod.ts";
import { PRESENT_PROGRAM, ProcessCluster } from "../../cluster/process_cluster.ts";
import { freePorts } from "../../support/free_ports.ts";
import { manualSection } from "../../support/manual_section.ts";
import { ConsoleBrowser } from "../console_browser.ts";

export const ADMIN_TOKEN = "the-admin-token-of-the-browser-tests";
const MANUAL = manualSection("browser.md", "Recipes");
const [HOOK, MEMBER, SCHEMA, SEARCH, PAGE] = [...MANUAL.matchAll(/^```\w+\n(.*?)^```/gms)].map(([, code]) =>
  code!
);
const MODULE = `
  import { currentUser, ProcedureError, procedures, reads, sql } from "walraft/procedures";
  ${MEMBER}
  ${SEARCH}
  export default procedures({
    ...reads({ search, status: (db) => member(db).id + " " + db.all("SELECT id FROM post").length }),
    add: (db, body) => void (member(db), db.run("INSERT INTO post (body) VALUES (?)", [body])),
  });`;
const KEYS = generateKeyPairSync("ed25519");

export type Site = Awaited<ReturnType<typeof startSite>>;

/** Signs a token as the identity provider. */
export function tokenFor(sub: string, claims: object = {}): string {
  const exp = Math.floor(Date.now() / 1000) + 3_600;
  const text = [{ alg: "EdDSA" }, { iss: "test", aud: "blog", sub, exp, ...claims }]
    .map((part) => Buffer.from(JSON.stringify(part)).toString("base64url")).join(".");
  return `${text}.${sign(null, Buffer.from(text), KEYS.privateKey).toString("base64url")}`;
}

async function deno(...args: string[]): Promise<string> {
  const { success, stdout, stderr } = await new Deno.Command(Deno.execPath(), { args }).output();
  ok(success, new TextDecoder().decode(stderr));
  return new TextDecoder().decode(stdout);
}

/** Bundles the manual's hook and page. The libraries, the hook and `showPage` become globals. */
async function bundle(directory: string): Promise<string> {
  const client = new URL("../../../net/client/mod.ts", import.meta.url);
  const files = {
    "hook.ts": HOOK!,
    "page.jsx": PAGE!,
    "globals.js": `
      import * as React from "react";
      import { createRoot } from "react-dom/client";
      import { connect } from "walraft";
      import { useWatch } from "./hook.ts";
      Object.assign(globalThis, { React, createRoot, connect, useWatch, showPage: () => import("./page.jsx") });`,
  };
  for (const [name, code] of Object.entries(files)) {
    await Deno.writeTextFile(`${directory}/${name}`, code.replace('"walraft"', `"${client}"`));
  }
  const config = `--config=${import.meta.dirname}/../deno.json`;
  return await deno("bundle", "--platform=browser", "--format=iife", config, `${directory}/globals.js`);
}

/** Serves the page. Its query parameter `csp` sets a Content Security Policy. */
function servePage(port: number, script: string): Deno.HttpServer {
  return Deno.serve({ hostname: "127.0.0.1", port, onListen() {} }, ({ url }) => {
    if (url.endsWith(".js")) return new Response(script);
    const policy = new URL(url).searchParams.get("csp") ?? "";
    return new Response(`<main></main><script src="page.js"></script>`, {
      headers: { "content-type": "text/html; charset=utf-8", "content-security-policy": policy },
    });
  });
}

export async function startSite(stack: AsyncDisposableStack) {
  const port = freePorts(1);
  const origin = `http://127.0.0.1:${port}`;
  const directory = stack.adopt(await Deno.makeTempDir(), (path) => Deno.remove(path, { recursive: true }));
  stack.use(servePage(port, await bundle(directory)));
  const keys = [KEYS.publicKey.export({ format: "jwk" })];
  await Deno.writeTextFile(`${directory}/jwks.json`, JSON.stringify({ keys }));
  await Deno.writeTextFile(`${directory}/blog.js`, MODULE);
  const cluster = stack.use(
    await ProcessCluster.start(3, [
      ...["--exit-with-parent", "--token", ADMIN_TOKEN, "--cors-origin", origin],
      ...["--jwks-file", `${directory}/jwks.json`, "--jwks-issuer=test", "--jwks-audience=blog"],
      ...["--jwks-database=main", "--jwks-call=blog"],
    ]),
  );
  const node = (await cluster.followers())[0]!;
  const db = connect(node.url, { database: "main", token: ADMIN_TOKEN });
  await db.migrate([SCHEMA!]);
  const target = ["--database=main", "--url", node.url, "--token", ADMIN_TOKEN];
  await deno("run", ...PERMISSIONS, PRESENT_PROGRAM, "deploy", `${directory}/blog.js`, ...target);
  const browser = stack.use(await ConsoleBrowser.start());
  // Only the tabs of one context share connections.
  const context = (await browser.open("about:blank")).page.browserContext();
  return {
    node,
    db,
    /** Opens a tab with the globals `db`, `blog` and `newClient`. */
    async open(token: string, csp = ""): Promise<Page> {
      const page = await context.newPage();
      page.setDefaultTimeout(120_000);
      await page.goto(`${origin}/?${new URLSearchParams({ csp })}`);
      await page.evaluate(`
        var newClient = (options) =>
          connect("${node.url}", { database: "main", token: "${token}", discover: false, ...options });
        var db = newClient(), blog = db.module("blog"), seen;`);
      return page;
    },
    async reset(): Promise<void> {
      for (const page of (await context.pages()).slice(1)) await page.close();
      await db.execute("DELETE FROM post");
    },
  };
}
