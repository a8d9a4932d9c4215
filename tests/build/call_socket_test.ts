/** Runs the call socket in real Node.js against real nodes. */
import { ok, rejects } from "node:assert/strict";
import { connect } from "../../net/client/mod.ts";
import { eventually, ProcessCluster } from "../cluster/process_cluster.ts";
import { ProcessFleet, QUICK_ELECTION } from "../cluster/process_fleet.ts";
import { TOKEN, untilMetric } from "../cluster/serving_node.ts";
import { TestAuthority } from "../support/certificates.ts";
import { isNodeMissing, nodeProject, run } from "./node_project.ts";

const ignore = await isNodeMissing();

/** Runs `node_client/writers.mjs`, which fails unless each of its writes succeeds and is applied once. */
class Writers implements AsyncDisposable {
  readonly #child: Deno.ChildProcess;
  readonly #errors: Promise<string>;
  #output = "";
  #hasEnded = false;

  constructor(project: string, urls: readonly string[], options: object) {
    const args = ["writers.mjs", JSON.stringify({ urls, options })];
    const pipes = { stdin: "piped", stdout: "piped", stderr: "piped" } as const;
    this.#child = new Deno.Command("node", { args, cwd: project, ...pipes }).spawn();
    this.#errors = new Response(this.#child.stderr).text().finally(() => this.#hasEnded = true);
    const write = (text: string): void => void (this.#output += text);
    void this.#child.stdout.pipeThrough(new TextDecoderStream()).pipeTo(new WritableStream({ write }));
  }

  /** Waits for further calls to this node on this path, which is `socket` or the reason for HTTP. */
  async use(url: string, path: string): Promise<void> {
    this.#output = "";
    const line = `${url} ${path}\n`;
    await eventually(line, () => Promise.resolve(this.#hasEnded || this.#output.includes(line)));
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await this.#child.stdin.close().catch(() => {});
    ok((await this.#child.status).success, await this.#errors);
  }
}

Deno.test("the call socket on three nodes, of which one has a serving process", { ignore }, async (test) => {
  const project = await nodeProject();
  await using cluster = await ProcessCluster.empty(["--token", TOKEN]);
  const nodes = [cluster.addNode(), cluster.addNode(), cluster.addNode()] as const;
  nodes[0].extra.push("--processes", "1");
  for (const node of nodes) node.start();
  await cluster.ready();
  const urls = nodes.map(({ url }) => url);
  using ca = await TestAuthority.create();
  const tls = {
    ca: ca.text,
    proxy: await ca.sign("proxy"),
    first: await ca.sign("first", "client"),
    second: await ca.sign("second", "client"),
  };
  const processIds = nodes.map((node) => node.processId);
  const settings = JSON.stringify({ urls, token: TOKEN, processIds, tls });
  await test.step("node", () => run(project, "node", "call_socket.mjs", settings));
  if (Deno.build.os === "linux") await untilMetric(nodes[0], "serving_reads_total", (count) => count > 100);

  await test.step("restarting the leader fails no write, even without keys", async () => {
    await using writers = new Writers(project, urls, { token: TOKEN, idempotencyKeys: false });
    const leader = await cluster.leader();
    await writers.use(leader.url, "socket");
    await leader.stop();
    await writers.use((await cluster.leader()).url, "socket");
    leader.start();
    await cluster.ready();
  });

  await test.step("killing the leader applies each write once", async () => {
    await using writers = new Writers(project, urls, { token: TOKEN });
    const leader = await cluster.leader();
    await writers.use(leader.url, "socket");
    await leader.kill();
    await writers.use((await cluster.leader()).url, "socket");
  });
});

Deno.test(
  "the ca option applies to HTTP and to sockets, and only to its own client",
  { ignore },
  async () => {
    const project = await nodeProject();
    using ca = await TestAuthority.create();
    await using cluster = await ProcessCluster.empty();
    const node = cluster.addNode();
    const { certificate, key } = await ca.sign("node");
    node.extra.push("--tls-cert", certificate, "--tls-key", key);
    node.authority = ca.text;
    node.start();
    await cluster.ready();

    await connect(node.url, { database: "main", ca: ca.text }).execute("CREATE TABLE t (a)");
    await rejects(connect(node.url, { attemptsMax: 1 }).databases(), { code: "tls_error" });
    await using writers = new Writers(project, [node.url], { ca: ca.text });
    await writers.use(node.url, "socket");
  },
);

Deno.test("calls on sockets follow a database to another cluster and back", { ignore }, async () => {
  const project = await nodeProject();
  await using fleet = await ProcessFleet.start({ a: 1, b: 1 }, { token: TOKEN, extra: [QUICK_ELECTION] });
  await using writers = new Writers(project, fleet.urlsOf("a"), { token: TOKEN });
  await writers.use(fleet.urlsOf("a")[0]!, "socket");
  for (const name of ["b", "a"]) {
    await fleet.ok("a", "move", "written", "--to", name);
    await writers.use(fleet.urlsOf(name)[0]!, "socket");
  }
});
