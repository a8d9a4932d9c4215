/** Runs the manual's Python worker and its recipe for an agent, each with the token that the page names. */
import { deepStrictEqual, equal } from "node:assert/strict";
import { connect } from "../../net/client/mod.ts";
import { eventually, ProcessCluster } from "../cluster/process_cluster.ts";
import { walraft } from "../cluster/run_walraft.ts";
import { manualSection } from "../support/manual_section.ts";

const ADMIN_TOKEN = "admin-token-for-the-tenant-recipes";

function blocksOf(page: string, heading: string, language: string): string[] {
  const blocks = manualSection(page, heading).matchAll(/^```(\w+)\n(.*?)^```/gms);
  return [...blocks].filter(([, name]) => name === language).map(([, , code]) => code!);
}

/** Runs a command line of the manual, and returns its output. */
async function command(line: string, url: string, token: string): Promise<string> {
  const [, ...args] = line.match(/"[^"]*"|'[^']*'|\S+/g)!.map((word) => word.replace(/^["']|["']$/g, ""));
  const { code, stdout, stderr } = await walraft(args, { env: { WALRAFT_URL: url, WALRAFT_TOKEN: token } });
  equal(code, 0, `${line}: ${stderr}`);
  return stdout.trim();
}

async function pythonWorker(url: string): Promise<void> {
  const { jobs } = connect(url, { database: "shop", token: ADMIN_TOKEN, socket: false });
  await jobs.add("mail.receipt", {}, { retries: 0 });
  const token = await command("walraft token create --database shop --call jobs", url, ADMIN_TOKEN);
  const [program] = blocksOf("procedures.md", "Jobs", "python");
  const worker = new Deno.Command("python3", {
    args: ["-c", program!.replace("http://127.0.0.1:4001", url)],
    env: { DATABASE_TOKEN: token, no_proxy: "*" },
    stdout: "piped",
  }).spawn();
  try {
    await jobs.add("mail.receipt", { item: 7 });
    await eventually("only the job without an item is left", async () => {
      deepStrictEqual((await jobs.list()).map(({ state, error }) => [state, error]), [[
        "failed",
        "KeyError('item')",
      ]]);
      return true;
    });
  } finally {
    worker.kill();
  }
  equal(new TextDecoder().decode((await worker.output()).stdout), "Sending a receipt for item 7\n");
}

async function agent(url: string): Promise<void> {
  const db = connect(url, { database: "agent-7", token: ADMIN_TOKEN, socket: false });
  await db.execute("CREATE TABLE note AS SELECT 'kept' AS body");
  const [create, steps] = blocksOf("multi-tenancy.md", "An agent with its own token", "sh");
  const token = await command(create!, url, ADMIN_TOKEN);
  const counts = [];
  for (const line of steps!.trim().split("\n")) {
    await command(line, url, token);
    counts.push((await db.query("SELECT * FROM note")).rows.length);
  }
  deepStrictEqual(counts, [1, 0, 1]);
  deepStrictEqual((await db.execute("INSERT INTO note VALUES ('later')")).changes, 1);
}

Deno.test("the manual's recipes work with their own tokens", async (test) => {
  await using cluster = await ProcessCluster.start(1, ["--exit-with-parent", "--token", ADMIN_TOKEN]);
  const { url } = cluster.nodes[0]!;
  await test.step("a worker in Python", () => pythonWorker(url));
  await test.step("an agent's branch and rollback", () => agent(url));
});
