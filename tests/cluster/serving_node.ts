/** Finds a node's serving processes through /proc, and opens connections to a chosen one. */
import { equal, fail } from "node:assert/strict";
import { Buffer } from "node:buffer";
import { writeAll } from "../../net/common/tcp/byte_stream.ts";
import { eventually, type JsonResponse, type NodeProcess } from "./process_cluster.ts";

export const TOKEN = "the-first-admin";

/** Returns a file of /proc, or an empty string if its process has exited. */
function readProc(path: string): string {
  try {
    return Deno.readTextFileSync(`/proc/${path}`);
  } catch {
    return "";
  }
}

/** An orphan may remain a zombie, which counts as exited. */
export function isAlive(processId: number): boolean {
  return /^State:\s+[^ZX\s]/m.test(readProc(`${processId}/status`));
}

/** Returns the node's serving processes, including those that are still starting. */
export function childrenOf({ dataDirectory }: NodeProcess): number[] {
  const marker = `\0serving\0{"dataDirectory":${JSON.stringify(Deno.realPathSync(dataDirectory))}`;
  return [...Deno.readDirSync("/proc")].map(({ name }) => Number(name))
    .filter((id) => id > 0 && readProc(`${id}/cmdline`).includes(marker));
}

export function openFilesOf(processId: number): string[] {
  const directory = `/proc/${processId}/fd`;
  return [...Deno.readDirSync(directory)].flatMap(({ name }) => {
    try {
      return [Deno.readLinkSync(`${directory}/${name}`)];
    } catch {
      return [];
    }
  });
}

/** @param name a metric's name without the prefix, and any labels */
export async function metric(node: NodeProcess, name: string): Promise<number> {
  const { body } = await node.request("GET", "/metrics");
  const line = (body as string).split("\n").find((each) => each.startsWith(`walraft_${name} `));
  return Number(line?.split(" ").at(-1));
}

export function untilMetric(
  node: NodeProcess,
  name: string,
  holds: (value: number) => boolean,
): Promise<void> {
  return eventually(`${name} satisfies ${holds}`, async () => holds(await metric(node, name)));
}

/** Waits until `count` processes other than `lost` have the port, and returns them. */
export async function untilServing(node: NodeProcess, count: number, lost?: number): Promise<number[]> {
  let children: number[] = [];
  await eventually(`${count} serving processes have the port`, async () => {
    children = childrenOf(node);
    return children.length === count && !children.includes(lost ?? 0) &&
      await metric(node, "serving_processes") === count;
  });
  return children;
}

export interface RawResponse extends JsonResponse {
  readonly head: string;
  readonly bytes: Buffer;
}

/** One HTTP connection, which sends the admin token unless a request has its own. */
export class Connection implements Disposable {
  readonly socket: Deno.Conn<Deno.NetAddr>;

  constructor(socket: Deno.Conn<Deno.NetAddr>) {
    this.socket = socket;
  }

  static async open({ httpPort: port, authority }: NodeProcess): Promise<Connection> {
    const address = { hostname: "127.0.0.1", port };
    return new Connection(
      await (authority ? Deno.connectTls({ ...address, caCerts: [authority] }) : Deno.connect(address)),
    );
  }

  /** Reconnects until the kernel assigns the connection to the given process. */
  static async to(node: NodeProcess, processId: number): Promise<Connection> {
    let found: Connection | undefined;
    await eventually(`process ${processId} accepts a connection`, async () => {
      const connection = await Connection.open(node);
      try {
        equal((await connection.request("GET", "/livez")).status, 200);
        if (openFilesOf(processId).includes(connection.#serverSocket())) found = connection;
      } finally {
        if (found === undefined) connection.socket.close();
      }
      return found !== undefined;
    });
    return found!;
  }

  /** Returns the name that the other end of the connection has in /proc/PID/fd. */
  #serverSocket(): string {
    const [server, client] = [this.socket.remoteAddr, this.socket.localAddr]
      .map(({ port }) => port.toString(16).toUpperCase().padStart(4, "0"));
    const row = new RegExp(`:${server} \\w+:${client} 01( +\\S+){5} +(\\d+)`).exec(readProc("net/tcp"));
    return `socket:[${row?.[2]}]`;
  }

  static encode(method: string, path: string, body?: unknown, headers: Record<string, string> = {}): Buffer {
    const json = Buffer.from(typeof body === "string" ? body : JSON.stringify(body) ?? "");
    const all = {
      host: "localhost",
      authorization: `Bearer ${TOKEN}`,
      "content-length": json.length,
      ...headers,
    };
    const lines = Object.entries(all).map(([name, value]) => `${name}: ${value}\r\n`).join("");
    return Buffer.concat([Buffer.from(`${method} ${path} HTTP/1.1\r\n${lines}\r\n`), json]);
  }

  write(bytes: Uint8Array): Promise<void> {
    return writeAll(this.socket, bytes);
  }

  /** Sends a request for the database `main`, and does not wait for the response. */
  send(route: string, body: unknown, headers?: Record<string, string>): Promise<void> {
    return this.write(Connection.encode("POST", `/v1/databases/main/${route}`, body, headers));
  }

  async post(...request: Parameters<Connection["send"]>): Promise<RawResponse> {
    await this.send(...request);
    return await this.response();
  }

  async request(...request: Parameters<typeof Connection.encode>): Promise<RawResponse> {
    await this.write(Connection.encode(...request));
    return await this.response();
  }

  /** Reads a response that has a `content-length`. */
  async response(): Promise<RawResponse> {
    const received = await this.readUntil("\r\n\r\n");
    const head = received.toString("latin1", 0, received.indexOf("\r\n\r\n") + 4);
    const parts = [received.subarray(head.length)];
    let left = Number(/content-length: (\d+)/.exec(head)?.[1] ?? 0) - parts[0]!.length;
    for (; left > 0; left -= parts.at(-1)!.length) parts.push(await this.#read());
    const bytes = Buffer.concat(parts);
    const body = head.includes("application/json") ? JSON.parse(bytes.toString()) : undefined;
    return { status: Number(head.split(" ")[1]), head, bytes, body };
  }

  async readUntil(text: string): Promise<Buffer> {
    let received = await this.#read();
    while (!received.includes(text)) received = Buffer.concat([received, await this.#read()]);
    return received;
  }

  async #read(): Promise<Buffer> {
    const buffer = Buffer.allocUnsafe(64 * 1024);
    return buffer.subarray(0, await this.socket.read(buffer) ?? fail("the node closed the connection"));
  }

  [Symbol.dispose](): void {
    this.socket[Symbol.dispose]();
  }
}

/** Repeats a query until the connection's own process runs it, and returns that response. */
export async function untilInline(
  node: NodeProcess,
  connection: Connection,
  ...request: [body: unknown, headers?: Record<string, string>]
): Promise<RawResponse> {
  let response: RawResponse | undefined;
  await eventually("a serving process runs the query", async () => {
    const before = await metric(node, "serving_reads_total");
    response = await connection.post("query", ...request);
    equal(response.status, 200, response.bytes.toString());
    return await metric(node, "serving_reads_total") > before;
  });
  return response!;
}

export const ENDLESS =
  "WITH RECURSIVE n (i) AS (SELECT 1 UNION ALL SELECT i + 1 FROM n) SELECT count(*) FROM n";
/** Request bodies that run until they are canceled. */
export const ENDLESS_QUERY = { sql: ENDLESS, timeout_ms: 600_000 };
export const ENDLESS_WRITE = { sql: `INSERT INTO t (a) ${ENDLESS}`, timeout_ms: 600_000 };

interface Activity {
  readonly id: string;
  readonly kind: string;
  readonly token_id: string | null;
  readonly sql: string;
}

export async function activities(node: NodeProcess): Promise<Activity[]> {
  return (await node.request("GET", "/v1/databases/main/activity")).body.activity;
}

export async function untilActive(node: NodeProcess, kind: string, sql = "RECURSIVE"): Promise<Activity> {
  let found: Activity | undefined;
  await eventually(`a ${kind} with ${sql} is active`, async () => {
    found = (await activities(node)).find((each) => each.kind === kind && each.sql.includes(sql));
    return found !== undefined;
  });
  return found!;
}

export async function cancel(node: NodeProcess, { id }: Activity): Promise<void> {
  equal((await node.request("DELETE", `/v1/databases/main/activity/${id}`)).status, 200);
}
