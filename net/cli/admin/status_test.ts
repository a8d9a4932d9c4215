import assert from "node:assert/strict";
import { capturedContext } from "../../../tests/support/captured_context.ts";
import {
  answer,
  clusterResponse,
  deadUrl,
  failure,
  ScriptedNode,
} from "../../../tests/support/scripted_node.ts";
import { SqliteNode } from "../../../tests/support/sqlite_node.ts";
import { type ClusterInfo, type DatabaseInfo, isWalraftError } from "../../client/mod.ts";
import { describeError } from "../terminal/describe_error.ts";
import { statusFrom } from "../../../tests/support/cluster_overviews.ts";
import { formatStatus, runStatus } from "./run_status.ts";

const options = (url: string, timeoutMs = 5_000) => ({ urls: [url], token: undefined, timeoutMs });

Deno.test("status shows members and databases", async () => {
  await using node = new SqliteNode();
  const { DatabaseSync } = await import("node:sqlite");
  node.databases.set("main", new DatabaseSync(":memory:"));
  const context = capturedContext({ columns: 120 });
  assert.equal(await runStatus(options(node.url), context), 0);
  const port = node.address;
  assert.equal(
    context.output.out,
    [
      "cluster c1  leader node 1  term 2  committed 10  tip 10",
      "reported by node 1 (leader)",
      "",
      "id  role    http             raft            weight  domain  match index  lag  last contact",
      "--  ------  ---------------  --------------  ------  ------  -----------  ---  ------------",
      ` 1  leader  ${port}  127.0.0.1:7001       0       0           10    0          5 ms`,
      "",
      "database  pages      size  index  checkpoint",
      "--------  -----  --------  -----  ----------",
      "main          3  12.0 KiB     10           2",
      "",
    ].join("\n"),
  );
});

Deno.test("status shows how far back history reaches, and what limits it", () => {
  const databases = [3, 1].map((hours) => ({
    name: "a",
    bytes: 0,
    historyTime: new Date(Date.now() - hours * 3_600_000),
  } as DatabaseInfo));
  const line = (history: Partial<ClusterInfo>) =>
    formatStatus({ members: [], ...history } as ClusterInfo, databases, undefined).split("\n")[2]!;
  const retainMs = 86_400_000;
  assert.match(line({ retainMs, historyLimit: "retain" }), /^history back to 20\S+ \(3 h\), kept for 1d$/);
  assert.match(line({ retainMs, historyLimit: "log_bytes" }), /\(3 h\), limited by --log-bytes$/);
  assert.equal(line({ retainMs: 0 }), "history off, because --retain is 0");
});

Deno.test("status exits with 1 and lists no databases when there is no leader", async () => {
  await using node = new ScriptedNode((request, self) =>
    request.path === "/v1/cluster" ? clusterResponse([self], undefined) : failure("no_leader")
  );
  const context = capturedContext();
  assert.equal(await runStatus(options(node.url), context), 1);
  assert.match(context.output.out, /leader none[\s\S]*databases unknown: no leader is known\n$/);
});

Deno.test("status fails with advice when no node responds", async () => {
  const url = await deadUrl();
  await assert.rejects(
    runStatus(options(url, 10_000), capturedContext()),
    (error) => isWalraftError(error, "network_error") && /; start a node there/.test(describeError(error)),
  );
});

Deno.test("status requests one page of databases", async () => {
  const names = Array.from({ length: 1_200 }, (_, i) => `tenant-${i}`).sort();
  const sizes = { id: 2, page_size: 4_096, pages: 1, bytes: 4_096, index: 3, tip: 3, checkpoint_index: 0 };
  const asked: string[] = [];
  await using node = new ScriptedNode(({ path }, self) => {
    if (path === "/v1/cluster") return clusterResponse([self], self);
    asked.push(path);
    const prefix = new URL(path, self.url).searchParams.get("prefix") ?? "";
    const page = names.filter((name) => name.startsWith(prefix)).slice(0, 1_001);
    return answer({ databases: page.map((name) => ({ name, ...sizes })) });
  });
  const shown = async (prefix?: string): Promise<string> => {
    const context = capturedContext();
    assert.equal(await runStatus({ ...options(node.url), prefix }, context), 0);
    return context.output.out;
  };
  const all = await shown();
  assert.deepEqual(asked.filter((path) => path.includes("databases")), [
    "/v1/databases?limit=1001",
  ]);
  assert.equal(all.match(/^tenant-/gm)?.length, 1_000);
  assert.match(all, /\nand more: .* --prefix TEXT\n$/);
  assert.deepEqual((await shown("tenant-999")).match(/^tenant-\d+|and more/gm), ["tenant-999"]);
});

Deno.test("status --check exits with 1 for problems that plain status only prints", async () => {
  const codes = async (fields: object, list = () => answer({ databases: [] })): Promise<number[]> => {
    await using node = new ScriptedNode(async ({ path }, self) =>
      path === "/v1/cluster" ? answer({ ...await clusterResponse([self], self).json(), ...fields }) : list()
    );
    const run = (check: boolean, json: boolean) =>
      runStatus({ ...options(node.url), check, json }, capturedContext());
    return [await run(false, false), await run(true, false), await run(true, true)];
  };
  assert.deepEqual(await codes({}), [0, 0, 0]);
  assert.deepEqual(await codes({ disk_full: true }), [0, 1, 1]);
  assert.deepEqual(await codes({ age_ms: 60_000 }), [0, 1, 1]);
  assert.deepEqual(await codes({}, () => failure("forbidden", {}, 403)), [0, 1, 1]);
});

Deno.test("status --check fails if its URLs belong to different clusters", async () => {
  const nodeOf = (id: string) =>
    new ScriptedNode(async ({ path }, self) =>
      answer(
        path === "/v1/cluster"
          ? { ...await clusterResponse([self], self).json(), cluster_id: id }
          : { databases: [] },
      )
    );
  await using red = nodeOf("red");
  await using blue = nodeOf("blue");
  const context = capturedContext();
  const check = (...urls: string[]) => runStatus({ ...options(""), urls, check: true }, context);
  assert.equal(await check(red.url, red.url, await deadUrl()), 0);
  assert.equal(await check(red.url, blue.url), 1);
  assert.match(context.output.out, /trouble: http:\S+ belongs to cluster (blue, not red|red, not blue)/);
});

Deno.test("status shows node names in the summary, the problems and the table", async () => {
  await using node = new ScriptedNode(async ({ path }, self) => {
    if (path !== "/v1/cluster") return answer({ databases: [] });
    const cluster = await clusterResponse([self], self).json();
    return answer({ ...cluster, disk_full: true, members: [{ ...cluster.members[0], name: "db-a" }] });
  });
  const context = capturedContext();
  await runStatus(options(node.url), context);
  assert.match(context.output.out, /leader node 1 \(db-a\) [^]*\ntrouble: node 1 \(db-a, 127/);
  assert.match(context.output.out, /\nid +name +role .*\n.*\n 1 +db-a +leader /);
});

Deno.test("status --disk shows what uses each disk, and reports a nearly full one", async () => {
  const series = { rates: [], median_ms: [], p99_ms: [] };
  const parts = { file_bytes: 100, log_bytes: 200, temporary_bytes: 30, other_bytes: 4 };
  const disk = {
    ...parts,
    total_bytes: 1_000,
    database_bytes: 250,
    largest: [{ name: "shop", bytes: 250 }, { name: "secret", bytes: 9 }],
  };
  let members = [{ id: 1, free_bytes: 99, disk }, { id: 2, free_bytes: 100, disk }, { id: 3, free_bytes: 5 }]
    .map((member) => ({ ...member, reads: series, writes: series }));
  await using node = new ScriptedNode(({ path }, self) =>
    path === "/v1/cluster"
      ? clusterResponse([self], self)
      : path.endsWith("/shop/query")
      ? answer({ columns: ["bytes"], types: [null], rows: [[120]], index: 1, time_ms: 1 })
      : path.endsWith("/query")
      ? new Response("", { status: 403 })
      : answer({ databases: [], members, silent_members: [4] })
  );
  const status = async (flags: object, code: number): Promise<string> => {
    const context = capturedContext();
    assert.equal(await runStatus({ ...options(node.url), check: true, ...flags }, context), code);
    return context.output.out.replace(/ +/g, " ") + context.output.err;
  };
  const text = await status({ disk: true }, 1);
  assert.match(text, /1 100 B 200 B 30 B 4 B 334 B 99 B 1000 B\n/);
  assert.match(
    text,
    /3 - - - - - 5 B -\n 4( -){7}\n.*still measuring[^]*shop 250 B 120 B\nsecret 9 B -\n[^]*VACUUM/,
  );
  const { trouble, disks, largest_databases: largest } = JSON.parse(
    await status({ disk: true, json: true }, 1),
  );
  assert.deepEqual(largest[0], { name: "shop", bytes: 250, free_page_bytes: 120 });
  assert.deepEqual([trouble.length, disks.length], [1, 3]);
  assert.match(trouble[0], /node 1 is nearly full \(99 B of 1000 B free; the node uses 334 B\)/);
  assert.match(await status({}, 0), /\nwarning: the disk on node 1 is nearly full.*\n$/);
  assert.doesNotMatch(await status({ json: true }, 0), /nearly full/);
  members = [];
  assert.match(await status({ disk: true }, 0), /use an admin or monitor token/);
});

Deno.test("status --check fails for a node's own problems, but only warns before a certificate expires", async () => {
  const cases = [
    [{ problems: [{ kind: "new", message: "is too hot" }] }, 1, /trouble: node 1 .* is too hot/],
    [{ certificate_left_ms: -1 }, 1, /trouble: node 1 .* expired TLS certificate/],
    [{ certificate_left_ms: 1 }, 0, /warning: node 1 .* expires within a day/],
  ] as const;
  await using node = new SqliteNode();
  for (const [fields, exitCode, expected] of cases) {
    const withFields: typeof fetch = async (...request) => {
      const response = await fetch(...request);
      if (!response.url.endsWith("/v1/cluster")) return response;
      return Response.json({ ...await response.json(), ...fields });
    };
    const context = capturedContext();
    assert.equal(
      await runStatus({ ...options(node.url), check: true }, context, { fetch: withFields }),
      exitCode,
    );
    assert.match(context.output.out + context.output.err, expected);
  }
});

Deno.test("formatStatus() shows no lag across the indexes that a restore skipped", () => {
  const tip = 6_381_012_725_676;
  const { members: [leader, follower], ...cluster } = statusFrom(1, { leader: 1, size: 2, tip });
  const members = [{ ...leader!, lag: 0 }, { ...follower!, matchIndex: 0, lag: tip }];
  const text = formatStatus({ ...cluster, members }, [], undefined);
  assert.match(text, /^ *1 .* 6381012725676 +0 +0 ms\n *2 .* 0 +unknown +0 ms$/m);
});
