import assert from "node:assert/strict";
import { fileURLToPath } from "node:url";
import { type CapturedContext, capturedContext } from "../../../tests/support/captured_context.ts";
import { freePorts } from "../../../tests/support/free_ports.ts";
import { options as optionsOf } from "../../../tests/support/parsed_line.ts";
import { PERMISSIONS } from "../self_command.ts";
import { CLUSTER, type ClusterOptions } from "./cluster.ts";
import { nodeEnvironment, planNodes } from "./cluster_plan.ts";
import { DevelopmentCluster } from "./development_cluster.ts";

function options(fields: Partial<ClusterOptions> = {}): ClusterOptions {
  return {
    dataDirectory: "d",
    nodes: 3,
    httpPort: 4_001,
    raftPort: 7_001,
    listen: new Map(),
    restart: false,
    token: undefined,
    clusterSecrets: [],
    flags: [],
    ...fields,
  };
}

Deno.test("planNodes() assigns consecutive ports and forwards every setting except secrets", () => {
  const line =
    "cluster --data d --token hidden --cluster-secret hidden-for-good-and-hidden-for-all --readers 2 " +
    "--processes 0 --create-databases false --retain 90m --cors-origin http://a http://b --insecure http";
  const nodes = planNodes(optionsOf(CLUSTER, line));
  assert.deepEqual(nodes.map((node) => [node.name, node.url, node.raftAddress, node.dataDirectory]), [
    ["node-1", "http://127.0.0.1:4001", "127.0.0.1:7001", "d/node-1"],
    ["node-2", "http://127.0.0.1:4002", "127.0.0.1:7002", "d/node-2"],
    ["node-3", "http://127.0.0.1:4003", "127.0.0.1:7003", "d/node-3"],
  ]);
  const args = nodes[0]?.serveArgs.join(" ") ?? "";
  assert.match(
    args,
    /^serve --data d\/node-1 --http 127\.0\.0\.1:4001 --raft 127\.0\.0\.1:7001 --exit-with-parent true /,
  );
  assert.match(
    args,
    / --cors-origin=http:\/\/a,http:\/\/b --insecure=http --create-databases=false --readers=2 --processes=0 --retain=90m /,
  );
  assert.doesNotMatch(args, /hidden|checkpoint-bytes|listen|engine/);
});

Deno.test("planNodes() gives each node a port of its own for each protocol", () => {
  const nodes = planNodes(options({ listen: new Map([["dqlite", { host: "127.0.0.1", port: 9_001 }]]) }));
  assert.deepEqual(
    nodes.map(({ serveArgs }) => serveArgs[serveArgs.indexOf("--listen") + 1]),
    ["dqlite=127.0.0.1:9001", "dqlite=127.0.0.1:9002", "dqlite=127.0.0.1:9003"],
  );
});

Deno.test("nodeEnvironment() passes secrets to nodes and removes this command's variables", () => {
  const environment = {
    PATH: "/bin",
    WALRAFT_JOIN: "x:1",
    WALRAFT_DATA: "d",
    WALRAFT_SELF_COMMAND: "[]",
    GONE: undefined,
  };
  assert.deepEqual(nodeEnvironment(environment, { token: "t", clusterSecrets: ["s"] }), {
    PATH: "/bin",
    WALRAFT_SELF_COMMAND: "[]",
    WALRAFT_TOKEN: "t",
    WALRAFT_CLUSTER_SECRET: "s",
  });
});

Deno.test("nodeEnvironment() passes a token file by path, unless the nodes cannot read it", () => {
  const path = Deno.makeTempFileSync();
  const parsed = optionsOf(CLUSTER, `cluster --data d --token-file ${path}`, {}, { [path]: "old\nnew\n" });
  assert.deepEqual(nodeEnvironment({}, parsed), { WALRAFT_TOKEN_FILE: path });
  Deno.removeSync(path);
  assert.deepEqual(nodeEnvironment({}, parsed), { WALRAFT_TOKEN: "old" });
  const tokenFile = { path: "/dev/stdin", tokens: ["old"] };
  assert.deepEqual(nodeEnvironment({}, { ...parsed, tokenFile }), { WALRAFT_TOKEN: "old" });
});

Deno.test("planNodes() gives every node the same --join list, so a wiped node cannot bootstrap a second cluster", () => {
  const starts = (nodes: number): string[] =>
    planNodes(options({ nodes })).map(({ serveArgs }) =>
      serveArgs.join(" ").replace(/.* (?=--(join|bootstrap))/, "")
    );
  const list = "--join 127.0.0.1:7001 127.0.0.1:7002 127.0.0.1:7003";
  assert.deepEqual(starts(3), [list, list, list]);
  assert.deepEqual(starts(1), ["--bootstrap true"]);
});

interface Running {
  readonly context: CapturedContext;
  readonly dataDirectory: string;
  readonly httpPort: number;
  readonly ended: Promise<number>;
}

/** Runs the command with real child processes, which run `tests/support/fake_node.ts`. */
async function withCluster(
  fields: Partial<ClusterOptions> & { readonly environment?: Record<string, string> },
  run: (running: Running) => Promise<void>,
): Promise<void> {
  const { environment = {}, ...given } = fields;
  const dataDirectory = given.dataDirectory ?? await Deno.makeTempDir();
  const nodes = given.nodes ?? 2;
  const httpPort = freePorts(2 * nodes);
  const context = fakeContext(nodes, httpPort, environment);
  const ended = CLUSTER.run(
    options({ nodes, httpPort, raftPort: httpPort + nodes, ...given, dataDirectory }),
    context,
  );
  try {
    await run({ context, dataDirectory, httpPort, ended });
  } finally {
    context.interrupt();
    await ended.catch(() => {});
    if (given.dataDirectory === undefined) await Deno.remove(dataDirectory, { recursive: true });
  }
}

function fakeContext(nodes: number, httpPort: number, environment: Record<string, string>): CapturedContext {
  return capturedContext({
    environment: {
      ...Deno.env.toObject(),
      FAKE_HTTP_PORTS: Array.from({ length: nodes }, (_, i) => httpPort + i).join(","),
      ...environment,
    },
    selfCommand: [
      Deno.execPath(),
      "run",
      ...PERMISSIONS,
      fileURLToPath(new URL("../../../tests/support/fake_node.ts", import.meta.url)),
    ],
  });
}

function pidOf(context: CapturedContext, name: string): number {
  return Number(new RegExp(`${name} pid (\\d+)`).exec(context.output.out)?.[1]);
}

Deno.test("cluster starts nodes, prints ready, stops them, and restarts on the same directory", async () => {
  await withCluster({ token: "secret-token" }, async ({ context, dataDirectory, httpPort, ended }) => {
    await context.output.printed(/^ready /m);
    const [one, two] = [httpPort, httpPort + 1].map((port) => `http://127.0.0.1:${port}`);
    assert.match(context.output.out, new RegExp(`^ready ${one} ${two}\\n$`, "m"));
    const join = `join 127.0.0.1:${httpPort + 2} 127.0.0.1:${httpPort + 3}`;
    for (const name of ["node-1", "node-2"]) {
      assert.ok(
        context.output.err.includes(`${name} | started ${join} token secret-token\n`),
        context.output.err,
      );
    }
    context.interrupt();
    assert.equal(await ended, 0);
    assert.match(context.output.err, /^node-1 \| stopped by SIGTERM$/m);
    assert.match(context.output.err, /^node-2 \| stopped by SIGTERM$/m);

    await withCluster({ dataDirectory }, async (again) => {
      await again.context.output.printed(/^ready /m);
      assert.equal(again.context.output.err.match(/started join .* token none/g)?.length, 2);
    });
  });
});

Deno.test("cluster reports a node that dies, and restarts it only with --restart", async () => {
  await withCluster({}, async ({ context }) => {
    await context.output.printed(/^ready /m);
    Deno.kill(pidOf(context, "node-2"), "SIGKILL");
    await context.output.printed(/^node-2 \(pid \d+\) exited with SIGKILL; use --restart/m);
  });
  await withCluster({ nodes: 1, restart: true }, async ({ context }) => {
    await context.output.printed(/^ready /m);
    const pid = pidOf(context, "node-1");
    Deno.kill(pid, "SIGKILL");
    const [, again] = await context.output.printed(new RegExp(`pid ${pid} [\\s\\S]*node-1 pid (\\d+)`));
    assert.notEqual(Number(again), pid);
    await context.output.printed(/started bootstrap[\s\S]*started bootstrap/);
  });
});

Deno.test("cluster fails and stops all nodes if one cannot start", async () => {
  await withCluster({ environment: { FAKE_BROKEN: "2" } }, async ({ context, ended }) => {
    await assert.rejects(ended, /node-2 \(pid \d+\) exited with code 1 while the cluster was starting/);
    assert.match(context.output.err, /^node-2 \| Cannot open the disk$/m);
    assert.throws(() => Deno.kill(pidOf(context, "node-1"), "SIGCONT"), Deno.errors.NotFound);
  });
});

Deno.test("cluster fails if another cluster is using its ports", async () => {
  await withCluster({}, async ({ context, httpPort }) => {
    await context.output.printed(/^ready /m);
    const second = fakeContext(2, httpPort, {});
    await assert.rejects(
      CLUSTER.run(options({ nodes: 2, httpPort }), second),
      /Cannot listen on .*: it is in use; choose another address with --http-port/,
    );
    assert.equal(second.output.out, "");
  });
});

Deno.test("cluster can be stopped while it starts", async () => {
  await withCluster({ environment: { FAKE_HTTP_PORTS: "1" } }, async ({ context, ended }) => {
    await context.output.printed(/started join/);
    context.interrupt();
    assert.equal(await ended, 0);
    assert.doesNotMatch(context.output.out, /^ready/m);
  });
});

Deno.test("DevelopmentCluster kills and restarts a node without reporting its exit", async () => {
  const dataDirectory = await Deno.makeTempDir();
  const httpPort = freePorts(4);
  const context = fakeContext(2, httpPort, {});
  const cluster = new DevelopmentCluster(
    options({ nodes: 2, httpPort, raftPort: httpPort + 2, dataDirectory }),
    context,
  );
  try {
    await cluster.start();
    const name = cluster.nameOf(`127.0.0.1:${httpPort + 1}`);
    assert.equal(name, "node-2");
    await assert.rejects(cluster.startAgain(name), /it is running/);
    await cluster.kill(name);
    await assert.rejects(cluster.kill(name), /it is not running/);
    await cluster.startAgain(name);
    assert.match(context.output.err, /^node-2 \| started join[\s\S]*^node-2 \| started join/m);
    assert.doesNotMatch(context.output.err, /exited/);
    assert.throws(() => cluster.nameOf("127.0.0.1:1"), /no node 127\.0\.0\.1:1/);
  } finally {
    await cluster.stop();
    await Deno.remove(dataDirectory, { recursive: true });
  }
});
