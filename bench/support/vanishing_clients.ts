/** Clients of each protocol that do some work on the table `note`, and then disappear without ending their session. */
import { WireClient } from "../../tests/dqlite/wire_client.ts";
import { RemoteSqlite } from "../../tests/grpsqlite/remote_sqlite.ts";
import { PacketClient } from "../../tests/mysql/packet_client.ts";

export const PROTOCOLS = ["mysql", "dqlite", "line", "pages"] as const;

export interface Target {
  readonly httpPort: number;
  readonly ports: Readonly<Record<typeof PROTOCOLS[number], number>>;
  readonly database: string;
}

const upsert = (n: number): string => `REPLACE INTO note VALUES (${n % 101}, ${n})`;

export async function mysql({ ports, database }: Target, n: number): Promise<void> {
  const client = await PacketClient.connect(ports.mysql);
  try {
    await client.logIn("root");
    await client.run(`USE ${database}`, `DO GET_LOCK('lock ${n}', 0)`, upsert(n));
    await client.prepare(`SELECT ${n} + ? FROM note`);
    await client.run("BEGIN", upsert(n + 1));
  } finally {
    client.close();
  }
}

/** @param target the leader */
export async function dqlite({ ports, database }: Target, n: number): Promise<void> {
  const client = await WireClient.connect(ports.dqlite);
  try {
    await client.ask({ kind: "open", name: database, flags: 0, vfs: "" });
    for (const sql of [upsert(n), "BEGIN", upsert(n + 1)]) await client.run(sql);
  } finally {
    client.close();
  }
}

export async function libsqlOverHttp({ httpPort, database }: Target, n: number): Promise<void> {
  const requests = [upsert(n), "BEGIN", "SELECT count(*) FROM note"].map((sql) => ({
    type: "execute",
    stmt: { sql },
  }));
  const response = await fetch(`http://127.0.0.1:${httpPort}/v1/databases/${database}/v3/pipeline`, {
    method: "POST",
    headers: { "content-type": "application/json" },
    body: JSON.stringify({ requests }),
  });
  const text = await response.text();
  if (!response.ok || text.includes('"error"')) throw new Error(`A libSQL request failed: ${text}`);
}

export async function libsqlOverWebSocket({ httpPort, database }: Target, n: number): Promise<void> {
  const socket = new WebSocket(`ws://127.0.0.1:${httpPort}/v1/databases/${database}/`, "hrana3");
  const requests = [
    { type: "open_stream", stream_id: 1 },
    ...["BEGIN", upsert(n)].map((sql) => ({ type: "execute", stream_id: 1, stmt: { sql } })),
  ];
  await new Promise<void>((resolve, reject) => {
    socket.onopen = () => {
      socket.send(JSON.stringify({ type: "hello", jwt: null }));
      for (const [id, request] of requests.entries()) {
        socket.send(JSON.stringify({ type: "request", request_id: id, request }));
      }
    };
    socket.onmessage = ({ data }) => {
      const { error, request_id: id } = JSON.parse(data);
      if (error !== undefined) reject(new Error(`A libSQL request failed: ${data}`));
      if (id === requests.length - 1) resolve();
    };
    socket.onclose = () => reject(new Error("The node closed a WebSocket"));
  }).finally(() => socket.close());
}

/** Sends a whole request followed by the start of another, and reads only the start of the response. */
async function cutOff(port: number, request: string): Promise<void> {
  using socket = await Deno.connect({ hostname: "127.0.0.1", port });
  await socket.write(new TextEncoder().encode(request + request.slice(0, 20)));
  const start = new Uint8Array(16);
  await socket.read(start);
  const text = new TextDecoder().decode(start);
  if (!text.includes("200")) throw new Error(`Port ${port} responded with ${text}`);
}

export function line({ ports, database }: Target, n: number): Promise<void> {
  return cutOff(ports.line, `Query: ${upsert(n)}\nDatabase: ${database}\n\n`);
}

export function download({ httpPort, database }: Target): Promise<void> {
  return cutOff(httpPort, `GET /v1/databases/${database}/backup HTTP/1.1\r\nhost: 127.0.0.1\r\n\r\n`);
}

export async function mount({ ports, database }: Target): Promise<void> {
  const program = await RemoteSqlite.open(database, "ro", { port: ports.pages, version: 2 });
  await program.run("SELECT count(*) FROM note").finally(() => program.kill());
}
