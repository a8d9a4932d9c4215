/**
 * Sends a mixed load over many tenants at a multiple of the node's capacity, and prints the result as JSON. It runs in
 * Node.js, because Deno serves thousands of ready sockets unfairly. `flood_bench.ts` passes the settings.
 */
import process from "node:process";
import { setTimeout as sleep } from "node:timers/promises";
import tls from "node:tls";
import { Http, PROTOCOLS } from "./connections.mjs";

const settings = JSON.parse(process.argv[2]);
const { tenants, writeShare, factor, seconds, timeoutMs, connections } = settings;
const target = { ...settings, ca: settings.ca && tls.createSecureContext({ ca: settings.ca }) };
const Protocol = PROTOCOLS[settings.protocol];
const TABLES = { count: 30, used: 8 };
const PROBE_MS = 200;

const now = () => performance.now();
const any = (count) => Math.floor(Math.random() * count);
const count = (counts, key) => counts[key] = (counts[key] ?? 0) + 1;
const p99 = (list) => Math.round(list.sort((a, b) => a - b)[Math.floor(list.length * 0.99)] ?? 0);
const writes = {};

async function work(connection, timeoutMs) {
  const [database, table, id] = [`shop${any(tenants)}`, `items${any(TABLES.used)}`, 1 + any(30)];
  if (Math.random() >= writeShare) {
    return await connection.run(database, `SELECT * FROM ${table} WHERE id >= ${id} LIMIT 3`, timeoutMs);
  }
  const outcome = await connection.run(
    database,
    `UPDATE ${table} SET stock = stock + 1 WHERE id = ${id}`,
    timeoutMs,
  );
  count(writes, outcome);
  return outcome;
}

async function createTenants() {
  const statements = Array.from({ length: TABLES.count }, (_, at) => [
    `CREATE TABLE items${at} (id INTEGER PRIMARY KEY, title TEXT NOT NULL, stock INTEGER NOT NULL DEFAULT 0)`,
    `CREATE INDEX items${at}_title ON items${at} (title)`,
    `WITH n (i) AS (SELECT 1 UNION ALL SELECT i + 1 FROM n WHERE i < ${at < TABLES.used ? 32 : 1})
      INSERT INTO items${at} (id, title) SELECT i, 'item ' || i FROM n`,
  ]).flat();
  const names = ["quiet", ...Array.from({ length: tenants }, (_, at) => `shop${at}`)];
  await onConnections(4, Http, async (connection) => {
    while (names.length > 0) {
      const outcome = await connection.request(`/v1/databases/${names.pop()}/batch`, { statements });
      if (outcome !== "ok") throw new Error(`Cannot create a tenant: ${connection.body}`);
    }
  });
}

function onConnections(length, Kind, use) {
  return Promise.all(Array.from({ length }, async () => {
    const connection = new Kind(target);
    await use(connection);
    connection.socket.destroy();
  }));
}

/** Returns the requests per second that 16 connections get. */
async function capacity(ms) {
  const endMs = now() + ms;
  let served = 0;
  await onConnections(16, Protocol, async (connection) => {
    do if (await work(connection, 30_000) === "ok") served++; while (
      now() < endMs && !connection.socket.destroyed
    );
  });
  return served / ms * 1_000;
}

/** Repeats a request until `endMs`, and returns the outcomes and the longest wait. */
async function probe(endMs, request) {
  const result = { longestMs: 0 };
  for (; now() < endMs; await sleep(PROBE_MS)) {
    const startMs = now();
    count(result, await request());
    result.longestMs = Math.max(result.longestMs, Math.round(now() - startMs));
  }
  return result;
}

/** Sends requests on schedule, each on an idle or a new connection. Timely successes count in the second half. */
async function flood(perSecond, endMs) {
  const [idle, outcomes, latencies, beganMs] = [[], {}, [], now()];
  let [due, open, timely] = [0, 0, 0];
  const send = async () => {
    let connection;
    do connection = idle.pop() ?? new Protocol(target); while (connection.socket.destroyed);
    const startMs = now();
    open++;
    const outcome = await work(connection, timeoutMs);
    open--;
    idle.push(connection);
    count(outcomes, outcome);
    latencies.push(now() - startMs);
    const counts = now() > (beganMs + endMs) / 2 && now() < endMs;
    if (outcome === "ok" && now() - startMs <= timeoutMs && counts) timely++;
  };
  for (; now() < endMs; await sleep(4)) {
    // A burst of TLS handshakes would block this process for seconds, and measure only that.
    const openMax = target.ca ? Math.min(connections, open + idle.length + 2) : connections;
    for (; due < (now() - beganMs) / 1_000 * perSecond; due++) if (open < openMax) void send();
  }
  while (open > 0) await sleep(20);
  for (const { socket } of idle) socket.destroy();
  return { timelyPerSecond: timely / (seconds / 2), outcomes, p99Ms: p99(latencies) };
}

async function storedWrites() {
  const sums = Array.from({ length: TABLES.used }, (_, at) => `(SELECT sum(stock) FROM items${at})`);
  let total = 0;
  await onConnections(1, Http, async (connection) => {
    for (let at = 0; at < tenants; at++) {
      await connection.run(`shop${at}`, `SELECT ${sums.join(" + ")}`, 30_000);
      total += JSON.parse(connection.body).rows[0][0];
    }
  });
  return total;
}

await createTenants();
await capacity(seconds * 500);
const before = await capacity(seconds * 300);
const quietConnection = new Protocol(target);
const askQuiet = () => quietConnection.run("quiet", "SELECT * FROM items0 LIMIT 3", timeoutMs);
await askQuiet();
const askReady = (connection = new Http(target)) =>
  connection.request("/readyz").finally(() => connection.socket.destroy());
const endMs = now() + seconds * 1_000;
const [result, quiet, ready] = await Promise.all([
  flood(before * factor, endMs),
  probe(endMs, askQuiet),
  probe(endMs, askReady),
]);
await sleep(Math.max(0, endMs + seconds * 300 - now()));
const after = await capacity(seconds * 200);
console.log(JSON.stringify({ before, after, ...result, quiet, ready, writes, stored: await storedWrites() }));
process.exit();
