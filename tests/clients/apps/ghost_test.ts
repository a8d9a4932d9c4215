/** Exercises a typical first session with Ghost, installed from npm. */
import { deepStrictEqual, match, ok, strictEqual } from "node:assert/strict";
import { startProxy } from "../haproxy.ts";
import { writeWhileTheLeaderDies } from "../leader_loss.ts";
import { ProcessCluster } from "../../cluster/process_cluster.ts";
import { freePorts } from "../../support/free_ports.ts";
import { hasNode, installOnce, NodeProgram } from "./node_program.ts";

/**
 * Installs Ghost without its official installer, which is meant for production servers. The script also
 * removes the copy of Knex inside `knex-migrator`, because that copy does not support the SQL dialect that
 * Ghost uses.
 */
const INSTALL = `
  npm pack --silent ghost@6.65.0
  tar xzf ghost-*.tgz --strip-components=1
  npm install --silent --no-audit --no-fund --legacy-peer-deps --omit=dev --ignore-scripts
  rm -rf node_modules/knex-migrator/node_modules/knex`;
const ADMIN = { name: "Ann", email: "ann@example.com", password: "correct horse battery" };

/** The settings disable update checks and mail, so that Ghost makes no external requests. */
function settings(url: string, port: number, mysqlPort: number): Record<string, string> {
  return {
    NODE_ENV: "production",
    url,
    server__port: `${port}`,
    database__client: "mysql",
    database__connection__host: "127.0.0.1",
    database__connection__port: `${mysqlPort}`,
    database__connection__user: "ghost",
    database__connection__password: "",
    database__connection__database: "ghost",
    mail__transport: "stub",
    logging__transports: '["stdout"]',
    privacy__useUpdateCheck: "false",
    privacy__useRpcPing: "false",
    privacy__useGravatar: "false",
    security__staffDeviceVerification: "false",
  };
}

async function start(directory: string, mysqlPort: number): Promise<NodeProgram> {
  const port = freePorts(1);
  const url = `http://127.0.0.1:${port}`;
  const ghost = await NodeProgram.start({
    directory,
    args: ["index.js"],
    url,
    path: "/ghost/api/admin/site/",
    env: settings(url, port, mysqlPort),
  });
  ghost.headers.set("origin", url);
  return ghost;
}

async function useGhost(ghost: NodeProgram): Promise<void> {
  await ghost.call("POST", "/ghost/api/admin/authentication/setup/", {
    setup: [{ ...ADMIN, blogTitle: "Notes" }],
  });
  await ghost.call("POST", "/ghost/api/admin/session/", { username: ADMIN.email, password: ADMIN.password });
  const write = (title: string, more: object = {}) =>
    ghost.call("POST", "/ghost/api/admin/posts/?source=html", {
      posts: [{ title, html: '<p>It\'s a \\ "day" 😀</p>', status: "published", ...more }],
    });
  const { posts: [post] } = await write("Rome in spring", { tags: [{ name: "Travel" }] });
  match(await ghost.page("/"), /Rome in spring/);
  match(await ghost.page("/tag/travel/"), /Rome in spring/);
  match(await ghost.page("/rss/"), /Rome in spring/);
  match(await ghost.page(`/${post.slug}/`), /It’s a \\|It's a \\/);
  const edited = { title: "Rome in autumn", updated_at: post.updated_at };
  await ghost.call("PUT", `/ghost/api/admin/posts/${post.id}/`, { posts: [edited] });
  const found = await ghost.call("GET", "/ghost/api/admin/posts/?filter=tag:travel&order=title%20desc");
  deepStrictEqual(found.posts.map(({ title }: { title: string }) => title), ["Rome in autumn"]);
  await ghost.call("POST", "/ghost/api/admin/members/", {
    members: [{ email: "bob@example.com", name: "Bob" }],
  });
  strictEqual((await ghost.call("GET", "/ghost/api/admin/members/?search=BOB")).members.length, 1);
  await ghost.call("DELETE", `/ghost/api/admin/posts/${post.id}/`);
  ok(!(await ghost.page("/")).includes("Rome"));
}

Deno.test({
  name: "Ghost installs, writes, and survives a failover and a restart",
  ignore: !await hasNode(),
  fn: async () => {
    const directory = await installOnce("ghost", INSTALL);
    await using cluster = await ProcessCluster.serving("mysql");
    await using proxy = await startProxy(cluster);
    let acknowledged: string[];
    {
      await using ghost = await start(directory, proxy.mysqlPort);
      await useGhost(ghost);
      acknowledged = await writeWhileTheLeaderDies(
        cluster,
        (title) => ghost.call("POST", "/ghost/api/admin/posts/", { posts: [{ title, status: "published" }] }),
      );
    }
    await using ghost = await start(directory, proxy.mysqlPort);
    await ghost.call("POST", "/ghost/api/admin/session/", {
      username: ADMIN.email,
      password: ADMIN.password,
    });
    const { posts } = await ghost.call("GET", "/ghost/api/admin/posts/?limit=100&fields=title");
    const found = new Set(posts.map(({ title }: { title: string }) => title));
    for (const title of acknowledged) ok(found.has(title), `${title} was acknowledged`);
  },
});
