/**
 * The rqlite baseline. It runs three `rqlited` processes (version 8 or later) with default options. Requests are
 * parameterized, and writes are not queued, so rqlite acknowledges them after a majority has synced its Raft log.
 */
import { eventually } from "../../tests/cluster/process_cluster.ts";
import { freePorts } from "../../tests/support/free_ports.ts";
import type { Chunk } from "../../net/cli/bench/request_template.ts";
import type { HttpSystem } from "../main/http_system.ts";
import { ServerProcesses } from "./server_processes.ts";
import { cpuMs } from "../support/usage.ts";
import {
  fillIndexed,
  fillPoint,
  type HttpApi,
  type RequestShape,
  SCHEMA,
  type WorkloadId,
  workloads,
  type WorkloadSizes,
} from "../main/workloads.ts";

export const RQLITE = "rqlite";
/** rqlite's default read level, at which the leader does not confirm that it is still the leader. */
export const RQLITE_WEAK = "rqlite, weak";
const NODES = 3;
const COMPARED: readonly WorkloadId[] = [
  "insert_append",
  "insert_indexed",
  "update_hot",
  "read_linearizable_leader",
  "read_stale_follower",
  "bulk",
];

/** rqlite's level `none` corresponds to a stale read. */
export const RQLITE_API: HttpApi = {
  execute: (sql, parameters) => request("/db/execute", sql, parameters),
  query: (sql, parameters, level) =>
    request(`/db/query?level=${level === "stale" ? "none" : "linearizable"}`, sql, parameters),
};

const WEAK_API: HttpApi = {
  ...RQLITE_API,
  query: (sql, parameters) => request("/db/query?level=weak", sql, parameters),
};

function request(path: string, sql: string, parameters: readonly Chunk[]): RequestShape {
  const body = [`[[${JSON.stringify(sql)}${parameters.length === 0 ? "" : ","}`, ...parameters, "]]"];
  return { path, body, weight: 1 };
}

/** Starts a cluster if any of its workloads is selected. The returned systems share that cluster. */
export async function startRqliteSystems(
  program: string,
  sizes: WorkloadSizes,
  only: (system: string, id: WorkloadId) => boolean,
  stack: AsyncDisposableStack,
): Promise<HttpSystem[]> {
  const equal = workloads(sizes, RQLITE_API).filter(({ id }) => COMPARED.includes(id) && only(RQLITE, id));
  const weak = workloads(sizes, WEAK_API)
    .filter(({ id }) => id === "read_linearizable_leader" && only(RQLITE_WEAK, id))
    .map((workload) => ({ ...workload, title: "point read, weak, leader" }));
  if (equal.length + weak.length === 0) return [];
  const servers = stack.use(await ServerProcesses.open(RQLITE));
  const [leader, follower] = await startNodes(servers, program, NODES) as [number, number];
  for (const sql of [...SCHEMA, ...fillPoint(sizes.rows), ...fillIndexed(sizes.rows)]) {
    await postToRqlite(leader, "/db/execute", sql);
  }
  const cluster: Omit<HttpSystem, "name" | "workloads"> = {
    ports: { leader, follower },
    usage: () =>
      Promise.resolve({ serverCpuMs: cpuMs(servers.processIds), logBytes: null, networkBytes: null }),
    async queryValue(sql) {
      return JSON.parse(await postToRqlite(leader, "/db/query?level=linearizable", sql)).results[0]
        .values[0][0];
    },
  };
  return [{ ...cluster, name: RQLITE, workloads: equal }, { ...cluster, name: RQLITE_WEAK, workloads: weak }];
}

/** Starts a cluster and returns the HTTP port of its first node, which is the leader. */
export async function startRqlite(servers: ServerProcesses, program: string, nodes: number): Promise<number> {
  return (await startNodes(servers, program, nodes))[0]!;
}

/** Returns the nodes' HTTP ports. */
async function startNodes(servers: ServerProcesses, program: string, nodes: number): Promise<number[]> {
  const ports = Array.from({ length: nodes }, () => freePorts(2));
  const [first] = ports as [number];
  for (const [at, port] of ports.entries()) {
    const addresses = ["-http-addr", `127.0.0.1:${port}`, "-raft-addr", `127.0.0.1:${port + 1}`];
    const join = at === 0 ? [] : ["-join", `127.0.0.1:${first + 1}`];
    const flags = ["-node-id", String(at + 1), ...addresses, ...join, `${servers.directory}/node-${at + 1}`];
    if (!servers.start(program, flags)) {
      throw new Error(`Cannot find ${program}; --rqlite takes the path of rqlited`);
    }
    await eventually(`rqlite node ${at + 1} is ready`, () => isReady(port));
  }
  return ports;
}

async function isReady(port: number): Promise<boolean> {
  const response = await fetch(`http://127.0.0.1:${port}/readyz`);
  await response.body?.cancel();
  return response.status === 200;
}

/** Sends one statement and returns the response body. rqlite reports SQL errors with status 200. */
export async function postToRqlite(port: number, path: string, sql: string): Promise<string> {
  const response = await fetch(`http://127.0.0.1:${port}${path}`, {
    method: "POST",
    headers: { "content-type": "application/json" },
    body: JSON.stringify([[sql]]),
  });
  const text = await response.text();
  if (response.status !== 200 || text.includes('"error"')) throw new Error(`rqlite returned ${text}`);
  return text;
}
