/**
 * Stock MySQL, dqlite and libSQL clients keep the addresses of one cluster, and write while their database moves
 * between two clusters of three nodes, and while nodes are killed. The stores are in SeaweedFS.
 */
import { deepStrictEqual, equal, ok } from "node:assert/strict";
import { setTimeout as sleep } from "node:timers/promises";
import { createClient } from "@libsql/client/http";
import { createClient as createSocketClient } from "@libsql/client/ws";
import mysql from "mysql2/promise";
import { eventually, type NodeProcess, ProcessCluster } from "../../cluster/process_cluster.ts";
import { walraft } from "../../cluster/run_walraft.ts";
import { freePorts } from "../../support/free_ports.ts";
import { isMissing } from "../../support/installed_program.ts";
import { isSeaweedMissing, Seaweed } from "../../support/seaweed.ts";

const TOKEN = "an-admin-token-for-the-fleet-test-0123456789";
/** What is killed during each move. The first two moves must break no connection. */
const VICTIMS = [
  "none",
  "none",
  "source",
  "source",
  "target",
  "target",
  "follower",
  "source",
  "target",
  "follower",
];
const WRITE_PAUSE_MS = 100;
const lacksDqlite = await isMissing("dqlite", { command: "apt-get install go-dqlite" });

interface Connection {
  /** Inserts the row. An odd number uses a transaction, if the client has them. */
  write(id: string, number: number): Promise<unknown>;
  close(): void;
}

/**
 * Matches walraft's promises that nothing was committed. Any other failure counts as an unknown outcome, even a
 * refused connection, because Deno's `fetch` reconnects to resend a request whose connection broke.
 */
const NO_EFFECT = /no effect|nothing was (committed|logged)|run it again/;
const insert = (id: string): string => `INSERT INTO t VALUES ('${id}')`;

async function connectMysql(port: number): Promise<Connection> {
  const login = { user: "app", password: "a password", database: "shop" };
  const connection = await mysql.createConnection({ host: "127.0.0.1", port, ...login });
  connection.on("error", () => {});
  return {
    async write(id, number) {
      if (number % 2 === 0) return await connection.execute("INSERT INTO t VALUES (?)", [id]);
      try {
        for (const sql of ["BEGIN", "SELECT count(*) FROM t WHERE 0", insert(id), "COMMIT"]) {
          await connection.query(sql);
        }
      } catch (error) {
        await connection.query("ROLLBACK").catch(() => {});
        throw error;
      }
    },
    close: () => connection.destroy(),
  };
}

function connectLibsql(create: typeof createClient, url: string): Connection {
  const client = create({ url: `${url}/v1/databases/shop/`, authToken: TOKEN });
  return {
    async write(id, number) {
      if (number % 2 === 0) return await client.execute(insert(id));
      const transaction = await client.transaction("write");
      await transaction.execute(insert(id)).then(() => transaction.commit()).finally(() =>
        transaction.close()
      );
    },
    close: () => client.close(),
  };
}

/** The shell runs each line in a transaction, and then prints its prompt. */
function connectDqlite(addresses: readonly string[]): Connection {
  const args = ["-c", 'exec dqlite -s "$0" shop 2>&1', addresses.join()];
  const shell = new Deno.Command("sh", { args, stdin: "piped", stdout: "piped" }).spawn();
  const [input, output] = [
    shell.stdin.getWriter(),
    shell.stdout.pipeThrough(new TextDecoderStream()).getReader(),
  ];
  const untilPrompt = async (text = ""): Promise<string> => {
    if (text.endsWith("dqlite> ")) return text;
    const { value } = await output.read();
    if (value === undefined) throw new Error(`The shell exited: ${text}`);
    return await untilPrompt(text + value);
  };
  const started = untilPrompt();
  return {
    async write(id) {
      await started;
      await input.write(new TextEncoder().encode(`${insert(id)}\n`));
      const printed = await untilPrompt();
      if (printed.trim() !== "dqlite>") throw new Error(printed);
    },
    close: () => void input.close().catch(() => {}),
  };
}

/** Writes numbered rows, never repeats one, and connects to the next node after any failure but a conflict. */
class Writer {
  readonly outcomes = new Map<string, "committed" | "no effect" | "unknown">();
  readonly errors = new Set<string>();
  committed = 0;
  connections = 0;

  constructor(readonly name: string, readonly connect: (node: number) => Connection | Promise<Connection>) {}

  async run(signal: AbortSignal): Promise<void> {
    let connection: Connection | undefined;
    for (let number = 0; !signal.aborted; number++, await sleep(WRITE_PAUSE_MS)) {
      connection ??= await Promise.try(() => this.connect(this.connections++ % 3)).catch(() => undefined);
      if (connection === undefined) continue;
      const id = `${this.name} ${number}`;
      try {
        await connection.write(id, number);
        this.outcomes.set(id, "committed");
        this.committed++;
      } catch (error) {
        const text = `${error} ${(error as Error).cause ?? ""}`;
        this.outcomes.set(id, NO_EFFECT.test(text) ? "no effect" : "unknown");
        this.errors.add(`${this.outcomes.get(id)}: ${text.replace(/\d+/g, "N").slice(0, 200).trim()}`);
        if (/run it again/.test(text)) continue;
        connection.close();
        connection = undefined;
      }
    }
    connection?.close();
  }
}

Deno.test("drivers write through ten moves and kills, and every outcome is as reported", {
  ignore: isSeaweedMissing || lacksDqlite,
}, async () => {
  await using cleanup = new AsyncDisposableStack();
  const { url: bucket, environment } = cleanup.use(await Seaweed.start());
  const dqlite = new Map<NodeProcess, string>();
  const [a, b] = await Promise.all(["a", "b"].map(async (name) => {
    const stores = ["--fleet", `${bucket}/fleet`, "--archive", `${bucket}/${name}`];
    const options = [...stores, "--exit-with-parent", "--token", TOKEN, "--insecure", "dqlite"];
    const cluster = cleanup.use(await ProcessCluster.empty([...options, "--election-timeout-ms=3000"]));
    cluster.environment = environment;
    for (let count = 0; count < 3; count++) {
      const node = cluster.addNode();
      dqlite.set(node, `127.0.0.1:${freePorts(1)}`);
      node.extra.push("--listen", `dqlite=${dqlite.get(node)}`);
      node.listen("mysql");
      node.start();
    }
    await cluster.ready();
    return cluster;
  })) as [ProcessCluster, ProcessCluster];
  const run = async (cluster: ProcessCluster, ...words: string[]): Promise<string> => {
    const urls = cluster.nodes.map(({ url }) => url).join();
    const { code, stdout, stderr } = await walraft([...words, "--url", urls, "--token", TOKEN]);
    equal(code, 0, stdout + stderr);
    return stdout;
  };
  await run(a, "fleet", "init", "a");
  await run(b, "fleet", "join", "b");
  const login = { host: "127.0.0.1", user: "admin", password: TOKEN, multipleStatements: true };
  const admin = await mysql.createConnection({ ...login, port: a.nodes[0]!.protocolPort });
  await admin.query(`CREATE DATABASE shop; USE shop; CREATE TABLE t (id TEXT);
    CREATE USER app IDENTIFIED BY 'a password'; GRANT SELECT, INSERT, UPDATE, DELETE ON shop.* TO app`);
  await admin.end();

  const writers = [
    new Writer("mysql", (at) => connectMysql(a.nodes[at]!.protocolPort)),
    new Writer("dqlite", () => connectDqlite(a.nodes.map((node) => dqlite.get(node)!))),
    new Writer("http", (at) => connectLibsql(createClient, a.nodes[at]!.url)),
    new Writer("socket", (at) => connectLibsql(createSocketClient, `ws${a.nodes[at]!.url.slice(4)}`)),
  ];
  const end = new AbortController();
  const writing = Promise.all(writers.map((writer) => writer.run(end.signal)));
  const progress = (): Promise<void> => {
    const before = writers.map(({ committed }) => committed);
    const hasWritten = () => writers.every(({ committed }, at) => committed >= before[at]! + 4);
    return eventually("every client writes", () => Promise.resolve(hasWritten()));
  };
  try {
    await progress();
    for (const [round, victim] of VICTIMS.entries()) {
      const [source, target] = round % 2 === 0 ? [a, b] : [b, a];
      const node = victim === "follower"
        ? (await a.followers())[0]!
        : await (victim === "source" ? source : target).leader();
      const startMs = performance.now();
      const moving = run(a, "move", "shop", "--to", target === a ? "a" : "b");
      if (victim !== "none") {
        await Promise.race([moving, sleep(Math.random() * 4_000)]);
        await node.kill();
        node.start();
      }
      await moving;
      await Promise.all([a.ready(), b.ready(), progress()]);
      console.log(`Move ${round + 1}, killed ${victim}: ${Math.round(performance.now() - startMs)} ms`);
      if (victim === "none") deepStrictEqual(writers.map(({ connections }) => connections), [1, 1, 1, 1]);
    }
  } finally {
    end.abort();
    await writing;
    for (const { name, outcomes, errors } of writers) {
      const counts = Map.groupBy(outcomes.values(), (outcome) => outcome).entries();
      console.log(name, Object.fromEntries(counts.map(([outcome, all]) => [outcome, all.length])), [
        ...errors,
      ]);
    }
  }

  const reader = createClient({ url: `${a.nodes[0]!.url}/v1/databases/shop/`, authToken: TOKEN });
  const stored = (await reader.execute("SELECT id FROM t")).rows.map(({ id }) => String(id));
  const outcomes = new Map(writers.flatMap((writer) => [...writer.outcomes]));
  equal(new Set(stored).size, stored.length, "A write ran twice");
  for (const id of stored) {
    ok(/committed|unknown/.test(outcomes.get(id)!), `${id} was stored despite its error`);
  }
  for (const [id, outcome] of outcomes) ok(outcome !== "committed" || stored.includes(id), `${id} was lost`);
  equal((await reader.execute("PRAGMA integrity_check")).rows[0]![0], "ok");
  console.log(`${stored.length} rows`);
});
