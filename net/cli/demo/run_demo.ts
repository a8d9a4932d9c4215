import { connect, type Database } from "../../client/mod.ts";
import { outgoingFetch } from "../../common/fetch/proxy_bypass.ts";
import { openStream } from "../backup/file_stream.ts";
import type { ClusterOptions } from "../cluster/cluster.ts";
import { DevelopmentCluster } from "../cluster/development_cluster.ts";
import { type CommandContext, EXIT } from "../command.ts";
import { writeCitiesDatabase } from "./cities.ts";
import { type DemoOptions, NODE_COUNT } from "./demo.ts";
import { Keyboard } from "./keyboard.ts";
import { killLeader, Outage } from "./leader_loss.ts";
import { runSteadyLoad } from "./steady_load.ts";
import { upload } from "./upload.ts";

const DATABASE = "cities";
/** How long a killed node stays down. This is long enough for the web console to show the outage. */
const DOWNTIME_MS = 6_000;

const SEARCH = `
  SELECT city.name AS city, country.name AS country FROM city_search
  JOIN city ON city.id = city_search.rowid JOIN country ON country.code = city.country
  WHERE city_search MATCH 'san AND jo*' ORDER BY population DESC LIMIT 3`;

/**
 * Starts three nodes, loads sample data, writes and reads on each node, and kills the leader. The cluster
 * then keeps running so that the user can explore the web console.
 */
export async function runDemo(options: DemoOptions, context: CommandContext): Promise<number> {
  const isTemporary = options.dataDirectory === undefined;
  const directory = options.dataDirectory ?? await Deno.makeTempDir({ prefix: "walraft-demo-" });
  const describeStart = ({ name, url }: { name: string; url: string }, pid: number) =>
    `  ${name} ${url} pid ${pid}`;
  const cluster = new DevelopmentCluster(clusterOptions(options, directory), context, describeStart);
  const demo = new Demo(cluster, directory, context);
  try {
    await demo.run();
    if (options.stay) await demo.stay();
  } catch (error) {
    if (!context.signal.aborted) throw error;
  } finally {
    await cluster.stop();
    if (isTemporary) await Deno.remove(directory, { recursive: true });
  }
  return EXIT.ok;
}

function clusterOptions(options: DemoOptions, dataDirectory: string): ClusterOptions {
  return {
    dataDirectory,
    nodes: NODE_COUNT,
    httpPort: options.httpPort,
    raftPort: options.raftPort,
    listen: new Map(),
    // This also restarts nodes that the user kills by hand.
    restart: true,
    token: undefined,
    clusterSecrets: [],
    flags: [...options.flags, "--slow-ms=0", "--log-level=error"],
  };
}

class Demo {
  readonly #cluster: DevelopmentCluster;
  readonly #directory: string;
  readonly #context: CommandContext;

  constructor(cluster: DevelopmentCluster, directory: string, context: CommandContext) {
    this.#cluster = cluster;
    this.#directory = directory;
    this.#context = context;
  }

  async run(): Promise<void> {
    this.#print(`Starting three nodes as separate processes, with data in ${this.#directory}`);
    await this.#cluster.start();
    const nodes = this.#cluster.urls.map((url) => connect(url, { fetch: outgoingFetch }).database(DATABASE));
    await this.#load();
    await this.#search(nodes);
    await this.#write(nodes);
    await this.#loseLeader(nodes);
  }

  async #load(): Promise<void> {
    const path = `${this.#directory}/cities-to-load.db`;
    await Deno.remove(path).catch(() => {});
    const count = writeCitiesDatabase(path);
    const startMs = performance.now();
    const { size } = await Deno.stat(path);
    await upload(
      connect(this.#cluster.urls, { fetch: outgoingFetch }).database(DATABASE),
      () => openStream(path),
    );
    await Deno.remove(path);
    const [megabytes, seconds] = [size / 1e6, (performance.now() - startMs) / 1_000];
    this.#print(
      `Loaded ${count} cities: ${megabytes.toFixed(1)} MB, replicated to a majority in ${
        seconds.toFixed(2)
      } s`,
    );
  }

  async #search(nodes: readonly Database[]): Promise<void> {
    await nodes[0]!.execute(
      "CREATE VIRTUAL TABLE IF NOT EXISTS city_search USING fts5 (name, content = 'city', content_rowid = 'id')",
    );
    const { index } = await nodes[0]!.execute("INSERT INTO city_search (city_search) VALUES ('rebuild')");
    const found = await nodes[2]!.query<{ city: string; country: string }>(SEARCH, [], {
      level: "index",
      index,
    });
    const cities = found.rows.map(({ city, country }) => `${city} (${country})`).join(", ");
    this.#print(`Full-text search for "san jo*" on node-3: ${cities}`);
  }

  async #write(nodes: readonly Database[]): Promise<void> {
    await nodes[0]!.execute(
      "CREATE TABLE IF NOT EXISTS visit (id INTEGER PRIMARY KEY, city TEXT, at TEXT DEFAULT (datetime('now')))",
    );
    const readBack: string[] = [];
    for (const [i, city] of ["Bern", "Quito", "Hanoi"].entries()) {
      const { index } = await nodes[i]!.execute("INSERT INTO visit (city) VALUES (?)", [city]);
      const reader = nodes[(i + 1) % nodes.length]!;
      const last = "SELECT city FROM visit ORDER BY id DESC";
      readBack.push(String((await reader.first(last, [], { level: "index", index }))?.city));
    }
    this.#print(`Wrote on each node and read back from the next: ${readBack.join(", ")}`);
  }

  async #loseLeader(nodes: readonly Database[]): Promise<void> {
    const { name, nextWriteMs, nextLeader } = await killLeader(this.#cluster, DATABASE);
    this.#print(
      `kill -9 of ${name}, the leader: next write acknowledged after ${nextWriteMs} ms by ${nextLeader}`,
    );
    await this.#cluster.startAgain(name);
    const kept =
      await nodes[this.#cluster.urls.findIndex((url) => this.#cluster.nameOf(new URL(url).host) === name)]!
        .first("SELECT group_concat(city, ', ') AS cities FROM visit");
    this.#print(`${name} is back and has all writes: ${kept?.cities}`);
  }

  /** Generates a light load until the user stops the demo. */
  async stay(): Promise<void> {
    const { signal, input, output } = this.#context;
    using keyboard = input.isTerminal && output.isTerminal ? new Keyboard() : undefined;
    const ended = keyboard === undefined ? signal : AbortSignal.any([signal, keyboard.ended]);
    this.#invite(keyboard !== undefined);
    const outage = new Outage(this.#cluster, DATABASE, DOWNTIME_MS, ended, (text) => this.#print(text));
    // A read error means that the terminal has closed.
    keyboard?.listen((key) => {
      if (key === "k") outage.begin();
    }).catch(() => {});
    await runSteadyLoad(this.#cluster.urls, DATABASE, ended);
  }

  #invite(hasKeys: boolean): void {
    const [url] = this.#cluster.urls as [string];
    this.#print(`\nWeb console: ${url}/console/`);
    this.#print(`SQL: ${this.#programName()} shell ${DATABASE} --url ${url}`);
    this.#print(
      hasKeys
        ? "Press k to kill the leader, or Ctrl-C to stop"
        : `ready ${this.#cluster.urls.join(" ")}   (Ctrl-C to stop)`,
    );
  }

  /** Returns the command that the user types to run this program. */
  #programName(): string {
    const { environment, selfCommand: [file = "", ...others] } = this.#context;
    if (environment.WALRAFT_INSTALLED_COMMAND !== undefined) return "walraft";
    return others.length === 0 ? file : "npx -y deno@2.9.11 task walraft";
  }

  #print(text: string): void {
    this.#context.output.stdout(`${text}\n`);
  }
}
