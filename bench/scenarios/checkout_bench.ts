/**
 * Runs a shop's checkout, an interactive transaction of ten statements, over the MySQL protocol. It compares three
 * walraft nodes with and without concurrent transactions and, if it is installed, a three-node Galera cluster at
 * its default isolation level and at `SERIALIZABLE`. All clients connect to one node, which for walraft is the
 * leader. Each result is the median of several rounds. A full run takes about six minutes.
 *
 *     deno run -A bench/scenarios/checkout_bench.ts [--seconds 5] [--smoke]
 */
import { parseArgs } from "node:util";
import { PacketClient, type Result } from "../../tests/mysql/packet_client.ts";
import { freePorts } from "../../tests/support/free_ports.ts";
import { isGaleraInstalled, setSerializable, startGalera } from "../baselines/galera_cluster.ts";
import { ServerProcesses } from "../baselines/server_processes.ts";
import { startMysqlNodes } from "../support/mysql_nodes.ts";
import { medianRound, ROUNDS } from "../support/versions.ts";
import { printScenario, type ScenarioOptions, type ScenarioRow } from "./scenario.ts";

const CLIENTS = 32;
const PRODUCTS = 10_000;
const STOCK = 1_000_000;
const ITEMS = 3;
const WARMUP_SECONDS = 15;
const ROWS_PER_INSERT = 500;
/** A conflict, and a timeout of the wait for the write lock. */
const RETRIED = [1213, 1205];

interface Load {
  readonly pauseMs: number;
  /** The number of products that the clients choose from. */
  readonly products: number;
  /** The targets, as multiples of the rate with the write lock and of Galera's rate. */
  readonly ofLock?: number;
  readonly ofGalera?: number;
}

const LOADS: readonly Load[] = [
  { pauseMs: 0, products: PRODUCTS, ofLock: 0.85 },
  { pauseMs: 1, products: PRODUCTS, ofLock: 4 },
  { pauseMs: 5, products: PRODUCTS, ofLock: 10, ofGalera: 0.6 },
  { pauseMs: 50, products: PRODUCTS, ofGalera: 0.9 },
  { pauseMs: 5, products: 20, ofLock: 0.85 },
];

const SCHEMA = [
  "CREATE DATABASE shop",
  "USE shop",
  "CREATE TABLE product (id INT PRIMARY KEY, price INT NOT NULL, stock INT NOT NULL)",
  "CREATE TABLE orders (id BIGINT PRIMARY KEY AUTO_INCREMENT, customer INT NOT NULL, total INT NOT NULL, KEY (customer))",
  `CREATE TABLE line (id BIGINT PRIMARY KEY AUTO_INCREMENT, order_id BIGINT NOT NULL, product INT NOT NULL,
    KEY (order_id), FOREIGN KEY (order_id) REFERENCES orders (id))`,
];

interface Rate {
  readonly perSecond: number;
  readonly spread: number;
}

class Retried extends Error {}

export async function run(options: ScenarioOptions): Promise<ScenarioRow[]> {
  const loads = options.smoke ? [LOADS[1]!] : LOADS;
  const [locked, concurrent] = await measureWalraft(loads, options);
  const [galera, serializable] = !options.smoke && await isGaleraInstalled()
    ? await measureGalera(loads, options)
    : [];
  return loads.map((load, at) => rowOf(load, concurrent[at]!, locked[at]!, galera?.[at], serializable?.[at]));
}

function rowOf(load: Load, own: Rate, locked: Rate, galera?: Rate, serializable?: Rate): ScenarioRow {
  const { pauseMs, products, ofLock, ofGalera } = load;
  const textOf = ({ perSecond, spread }: Rate): string =>
    `${perSecond.toFixed(1)}/s, spread ${spread.toFixed(2)}`;
  const compared = (name: string, other: Rate): string =>
    `${(own.perSecond / other.perSecond).toFixed(2)}× ${name} (${textOf(other)})`;
  const measured = [
    textOf(own),
    compared("the lock", locked),
    galera && compared("Galera", galera),
    serializable && compared("Galera at SERIALIZABLE", serializable),
  ];
  const targets = [ofLock && `${ofLock}× the lock`, ofGalera && `${ofGalera}× Galera`];
  const ratio = Math.min(
    ofLock === undefined ? Infinity : own.perSecond / locked.perSecond / ofLock,
    ofGalera === undefined || galera === undefined ? Infinity : own.perSecond / galera.perSecond / ofGalera,
  );
  return {
    workload: `Checkout, ${CLIENTS} clients, ${pauseMs} ms pauses, ${products} products`,
    measured: measured.filter(Boolean).join("; "),
    target: `at least ${targets.filter(Boolean).join(" and ")}`,
    ...Number.isFinite(ratio) ? { ratio, isMet: ratio >= 1 } : { isMet: null },
  };
}

async function measureWalraft(
  loads: readonly Load[],
  options: ScenarioOptions,
): Promise<[locked: Rate[], concurrent: Rate[]]> {
  const nodes = await startMysqlNodes(freePorts);
  await using _cluster = nodes.cluster;
  await createShop(nodes.port);
  const locked = await measureAll(nodes.port, loads, options);
  const admin = await connect(nodes.port);
  await admin.run("USE shop", "PRAGMA concurrent_transactions = ON");
  admin.close();
  return [locked, await measureAll(nodes.port, loads, options)];
}

async function measureGalera(
  loads: readonly Load[],
  options: ScenarioOptions,
): Promise<[byDefault: Rate[], serializable: Rate[]]> {
  await using servers = await ServerProcesses.open("galera");
  const port = await startGalera(servers, freePorts);
  await createShop(port);
  const byDefault = await measureAll(port, loads, options);
  await setSerializable(port, true);
  return [byDefault, await measureAll(port, loads, options)];
}

async function connect(port: number): Promise<PacketClient> {
  const client = await PacketClient.connect(port);
  await client.logIn("root", "", "mysql_native_password");
  return client;
}

async function createShop(port: number): Promise<void> {
  const client = await connect(port);
  await client.run(...SCHEMA);
  for (let first = 1; first <= PRODUCTS; first += ROWS_PER_INSERT) {
    const rows = Array.from({ length: ROWS_PER_INSERT }, (_, at) => `(${first + at}, ${at + 1}, ${STOCK})`);
    await client.run(`INSERT INTO product VALUES ${rows.join()}`);
  }
  client.close();
}

async function measureAll(
  port: number,
  loads: readonly Load[],
  { seconds, smoke }: ScenarioOptions,
): Promise<Rate[]> {
  if (!smoke) await measure(port, LOADS[0]!, WARMUP_SECONDS);
  const rounds = loads.map((): { perSecond: number }[] => []);
  for (let round = 0; round < (smoke ? 1 : ROUNDS); round++) {
    for (const [at, load] of loads.entries()) {
      rounds[at]!.push({ perSecond: await measure(port, load, seconds) });
    }
  }
  return rounds.map(medianRound);
}

/** Returns the commits per second, and throws unless the tables hold exactly the acknowledged orders. */
async function measure(port: number, load: Load, seconds: number): Promise<number> {
  const clients = await Promise.all(Array.from({ length: CLIENTS }, () => connect(port)));
  for (const client of clients) await client.run("USE shop");
  const soldBefore = await soldItems(clients[0]!);
  const startMs = performance.now();
  let commits = 0;
  await Promise.all(clients.map(async (client) => {
    while (performance.now() - startMs < seconds * 1_000) {
      if (await tryCheckout(client, load)) commits++;
    }
  }));
  const rate = commits * 1_000 / (performance.now() - startMs);
  const sold = await soldItems(clients[0]!) - soldBefore;
  for (const client of clients) client.close();
  if (sold !== commits * ITEMS) {
    throw new Error(`${commits} checkouts committed, but ${sold} items were sold`);
  }
  return rate;
}

async function soldItems(client: PacketClient): Promise<number> {
  const sold = PRODUCTS * STOCK - Number(await client.value("SELECT SUM(stock) FROM product"));
  const lines = Number(await client.value("SELECT COUNT(*) FROM line JOIN orders ON orders.id = order_id"));
  if (sold !== lines) throw new Error(`The stock fell by ${sold} items, but the orders have ${lines}`);
  return sold;
}

/** Returns false after an error that an application would retry. */
async function tryCheckout(client: PacketClient, { pauseMs, products }: Load): Promise<boolean> {
  const send = async (sql: string, ...values: number[]): Promise<Result> => {
    const result =
      await (values.length === 0 ? client.query(sql) : client.executeCached(sql, values.map(BigInt)));
    if ("error" in result) {
      throw RETRIED.includes(result.error) ? new Retried() : new Error(`${sql} failed: ${result.message}`);
    }
    if (pauseMs > 0 && sql !== "COMMIT") await new Promise((resolve) => setTimeout(resolve, pauseMs));
    return result;
  };
  const chosen = new Set<number>();
  while (chosen.size < ITEMS) chosen.add(1 + Math.floor(Math.random() * products));
  const ids = [...chosen].sort((a, b) => a - b);
  try {
    await send("BEGIN");
    await send("SELECT id, price, stock FROM product WHERE id IN (?, ?, ?) ORDER BY id", ...ids);
    for (const id of ids) await send("UPDATE product SET stock = stock - 1 WHERE id = ? AND stock > 0", id);
    const order = await send("INSERT INTO orders (customer, total) VALUES (?, ?)", ids[0]!, ITEMS);
    const orderId = "insertId" in order ? order.insertId : NaN;
    for (const id of ids) await send("INSERT INTO line (order_id, product) VALUES (?, ?)", orderId, id);
    await send("COMMIT");
    return true;
  } catch (error) {
    if (!(error instanceof Retried)) throw error;
    await client.run("ROLLBACK");
    return false;
  }
}

if (import.meta.main) {
  const { values } = parseArgs({
    args: Deno.args,
    options: { seconds: { type: "string", default: "5" }, smoke: { type: "boolean", default: false } },
  });
  printScenario(await run({ seconds: Number(values.seconds), smoke: values.smoke }));
}
