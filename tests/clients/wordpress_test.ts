/** Installs WordPress through its setup page and exercises a typical first session. */
import { match, ok, strictEqual } from "node:assert/strict";
import { hasProgram } from "./foreign_programs.ts";
import { startProxy } from "./haproxy.ts";
import { writeWhileTheLeaderDies } from "./leader_loss.ts";
import { sharedCluster } from "../cluster/shared_cluster.ts";
import { connectMysql } from "./connect_mysql.ts";
import { ADMIN, installWordPress, WordPress } from "./wordpress.ts";

/** A plugin that creates a table, and then adds a column and an index to it. */
const PLUGIN = `<?php
/* Plugin Name: Visits */
function visits_table($more) {
  global $wpdb;
  require_once ABSPATH . 'wp-admin/includes/upgrade.php';
  return dbDelta("CREATE TABLE {$wpdb->prefix}visits (
    id bigint(20) unsigned NOT NULL AUTO_INCREMENT,
    at datetime DEFAULT '0000-00-00 00:00:00' NOT NULL,
    page varchar(100) DEFAULT '' NOT NULL,$more
    PRIMARY KEY  (id),
    KEY at (at)
  ) {$wpdb->get_charset_collate()};");
}
register_activation_hook(__FILE__, function () {
  global $wpdb;
  visits_table('');
  $wpdb->insert("{$wpdb->prefix}visits", ['at' => current_time('mysql'), 'page' => 'first']);
  visits_table("
    visitor varchar(50) DEFAULT 'nobody' NOT NULL,
    KEY visitor (visitor),");
});
`;

/** A one-pixel PNG image. */
const PICTURE = Uint8Array.fromBase64(
  "iVBORw0KGgoAAAANSUhEUgAAAAEAAAABCAYAAAAfFcSJAAAADUlEQVR42mNk+M9QDwADhgGAWjR9awAAAABJRU5ErkJggg==",
);

/** Extracts the titles from a page that lists posts. */
function titles(page: string): string[] {
  return [...page.matchAll(/class="[^"]*(?:wp-block-post-title|row-title)[^"]*"[^>]*>(?:<a [^>]*>)?([^<]+)/g)]
    .map(([, title]) => title!);
}

async function install(site: WordPress): Promise<void> {
  const done = await site.submit("/wp-admin/install.php?step=2", {
    weblog_title: "Notes of a day",
    user_name: ADMIN.name,
    admin_password: ADMIN.password,
    admin_password2: ADMIN.password,
    admin_email: "ann@example.com",
    language: "",
  });
  match(done, /WordPress has been installed/);
  await site.logIn();
  match(await site.page("/wp-admin/"), /Howdy, <span class="display-name">ann/);
}

async function writeAndFind(site: WordPress): Promise<void> {
  const travel = await site.api("POST", "categories", { name: "Travel" });
  const sea = await site.api("POST", "tags", { name: "sea" });
  const content = 'It\'s a \\ "day" 😀';
  const text = { title: "Rome in spring", content, categories: [travel.id], tags: [sea.id] };
  const post = await site.api("POST", "posts", { ...text, status: "draft" });
  strictEqual(titles(await site.page("/")).join(), "Hello world!");
  await site.api("POST", `posts/${post.id}`, { status: "publish" });
  strictEqual((await site.api("GET", `posts/${post.id}&context=edit`)).content.raw, content);
  strictEqual(titles(await site.page("/")).join(), "Rome in spring,Hello world!");
  const month = post.date.slice(0, 7).replace("-", "");
  const lists = [
    `cat=${travel.id}`,
    "tag=sea",
    "s=ROME",
    "s=spring+rome",
    `m=${month}&cat=${travel.id}`,
    "author=1&tag=sea",
  ];
  for (const list of lists) strictEqual(titles(await site.page(`/?${list}`)).join(), "Rome in spring", list);
  strictEqual(titles(await site.page("/wp-admin/edit.php?s=RoMe")).join(), "Rome in spring");
  match(await site.page("/?feed=rss2"), /<title>Rome in spring<\/title>/);

  const comment = {
    comment_post_ID: `${post.id}`,
    author: "Bob",
    email: "bob@example.com",
    comment: "Lovely!",
  };
  await site.submit("/wp-comments-post.php", comment);
  match(await site.page(`/?p=${post.id}`), /Lovely!/);
  match(await site.page("/wp-admin/edit-comments.php?s=LOVELY"), /Lovely!/);

  await site.api("POST", `posts/${post.id}`, { title: "Rome in autumn" });
  strictEqual((await site.api("GET", `posts/${post.id}/revisions`)).length, 2);
  strictEqual(titles(await site.page("/?s=autumn")).join(), "Rome in autumn");
  await site.api("DELETE", `posts/${post.id}`);
  await site.api("DELETE", `posts/${post.id}&force=true`);
  strictEqual(titles(await site.page("/")).join(), "Hello world!");
}

async function uploadAndExtend(site: WordPress): Promise<void> {
  const disposition = {
    "content-type": "image/png",
    "content-disposition": 'attachment; filename="point.png"',
  };
  const picture = await site.api("POST", "media", PICTURE, disposition);
  match(await site.page("/wp-admin/upload.php?mode=list"), /point\.png/);
  ok((await site.page(new URL(picture.source_url).pathname)).includes("PNG"));
  await Deno.writeTextFile(`${site.directory}/wp-content/plugins/visits.php`, PLUGIN);
  strictEqual((await site.api("POST", "plugins/visits", { status: "active" })).status, "active");
}

const hasProxy = await hasProgram("haproxy", "haproxy");
const installed = await installWordPress();

Deno.test({
  name: "WordPress installs, writes, searches, and survives a failover during writes",
  // CI installs these programs, so a missing program fails the test in CI instead of skipping it.
  ignore: (!hasProxy || installed === undefined) && Deno.env.get("CI") !== "true",
  fn: async () => {
    ok(installed !== undefined, "WordPress could not be installed");
    try {
      await using cluster = await sharedCluster(3);
      await using proxy = await startProxy(cluster);
      const database = await connectMysql(cluster.nodes[0]!);
      await database.query("CREATE DATABASE wp");
      await using site = await WordPress.start(installed, proxy.mysqlPort);
      await install(site);
      await writeAndFind(site);
      await uploadAndExtend(site);
      const [visits] = await database.query("SELECT page, visitor FROM wp.wp_visits");
      strictEqual(JSON.stringify(visits), '[{"page":"first","visitor":"nobody"}]');
      database.destroy();
      strictEqual(await site.refusedStatements(), "");
      const acknowledged = await writeWhileTheLeaderDies(
        cluster,
        (title) => site.api("POST", "posts", { title, status: "publish" }),
      );
      const posts = await site.api("GET", "posts&per_page=100");
      const found = new Set(posts.map((post: { title: { rendered: string } }) => post.title.rendered));
      for (const title of acknowledged) ok(found.has(title), `${title} was acknowledged`);
    } finally {
      await Deno.remove(installed, { recursive: true });
    }
  },
});
