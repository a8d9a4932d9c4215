/** Runs the cases against a libSQL endpoint over each transport. The URL of the database ends with a slash. */
import { Buffer } from "node:buffer";
import { once } from "node:events";
import { WebSocket } from "ws";
import { type Case, CASES, PLAIN, SETUP } from "./cases.ts";
import { decode, decodeCursor, encode, encodeClientMessage, exactNumber } from "./protobuf.ts";

// deno-lint-ignore no-explicit-any walraft/no-any -- the comparison treats both servers' messages as untyped JSON
export type Json = any;

/** The responses to each case's requests, by the name of the case. */
export type Responses = Record<string, Json[]>;

interface Stream {
  run(request: Json): Promise<Json>;
  close(): Promise<unknown>;
}

/** The comparison acts as a driver, so it names itself. */
const DRIVER = { "x-libsql-client-version": "comparison" };
const STATISTICS = ["rows_read", "rows_written", "query_duration_ms", "replication_index"];

/** A failure that ends the stream. */
class Fatal extends Error {
  constructor(readonly facts: Json) {
    super("The stream failed");
  }
}

const toJson = (value: Json): string => JSON.stringify(value).replace(/\{"raw":"([^"]*)"\}/g, "$1");
const fromJson = (text: string): Json =>
  JSON.parse(text, (_, value) => typeof value === "number" ? exactNumber(value) : value);
const asBatch = (request: Json): Json => request.batch ?? { steps: [{ stmt: request.stmt }] };
const isSql = ({ type }: Json): boolean => type === "execute" || type === "batch";
const resultOf = ({ response, error }: Json): Json => error ? { error } : response.result ?? response;

async function post(url: string, body: string | Buffer): Promise<Buffer> {
  const type = typeof body === "string" ? "application/json" : "application/x-protobuf";
  const response = await fetch(url, {
    method: "POST",
    body: body as BodyInit,
    headers: { ...DRIVER, "content-type": type },
  });
  const bytes = Buffer.from(await response.arrayBuffer());
  if (response.status === 200) return bytes;
  const { code, message } = `${bytes}`.startsWith("{")
    ? JSON.parse(`${bytes}`)
    : { message: `${bytes}` } as Json;
  throw new Fatal({ status: response.status, code, message });
}

function overHttp(url: string, version: string, usesCursor = false): Stream {
  const isProtobuf = version.endsWith("protobuf");
  let baton: string | null = null;
  const send = (path: string, name: string, body: Json): Promise<Buffer> =>
    post(`${url}${version}/${path}`, isProtobuf ? encode(name, body) : toJson(body));
  const pipeline = async (request: Json): Promise<Json> => {
    const bytes = await send("pipeline", "PipelineRequest", { baton, requests: [request] });
    const body = isProtobuf ? decode("PipelineResponse", bytes) : fromJson(`${bytes}`);
    baton = body.baton ?? null;
    return resultOf(body.results[0]);
  };
  const cursor = async (request: Json): Promise<Json> => {
    const bytes = await send("cursor", "CursorRequest", { baton, batch: asBatch(request) });
    const [head, ...entries] = isProtobuf
      ? decodeCursor(bytes)
      : `${bytes}`.trimEnd().split("\n").map(fromJson);
    baton = head.baton ?? null;
    return { entries };
  };
  return {
    run: (request) => usesCursor && isSql(request) ? cursor(request) : pipeline(request),
    close: async () => baton && await pipeline({ type: "close" }),
  };
}

function overVersion1(url: string): Stream {
  return {
    run: async ({ type, ...body }) => fromJson(`${await post(`${url}v1/${type}`, toJson(body))}`).result,
    close: () => Promise.resolve(),
  };
}

async function overSocket(url: string, protocol: string, usesCursor = false): Promise<Stream> {
  const isProtobuf = protocol.endsWith("protobuf");
  const socket = new WebSocket(url.replace("http", "ws"), [protocol], { headers: DRIVER });
  await once(socket, "open");
  let [pending, id] = [Promise.withResolvers<Json>(), 0];
  socket.on(
    "message",
    (data: Buffer) => pending.resolve(isProtobuf ? decode("ServerMessage", data) : fromJson(`${data}`)),
  );
  socket.on("close", (code: number) => pending.reject(new Fatal({ closed: code })));
  const send = (message: Json): Promise<Json> => {
    pending = Promise.withResolvers();
    socket.send(isProtobuf ? encodeClientMessage(message) : toJson(message));
    return pending.promise;
  };
  const ask = async (request: Json): Promise<Json> =>
    resultOf(await send({ type: "request", request_id: ++id, request: { stream_id: 1, ...request } }));
  const cursor = async (request: Json): Promise<Json> => {
    const opened = await ask({ type: "open_cursor", cursor_id: 1, batch: asBatch(request) });
    const entries: Json[] = [];
    for (let part = opened; !part.done && !part.error;) {
      part = await ask({ type: "fetch_cursor", cursor_id: 1, max_count: 100 });
      entries.push(...part.entries ?? []);
    }
    await ask({ type: "close_cursor", cursor_id: 1 });
    return opened.error ? opened : { entries };
  };
  await send({ type: "hello", jwt: null });
  await ask({ type: "open_stream" });
  return {
    run: (request) => usesCursor && isSql(request) ? cursor(request) : ask(request),
    async close() {
      if (socket.readyState === WebSocket.OPEN) await ask({ type: "close_stream" });
      socket.terminate();
    },
  };
}

const inVersion2 = ({ requests }: Case): boolean => !/autocommit/.test(toJson(requests));
const inVersion1 = (each: Case): boolean =>
  inVersion2(each) && each.requests.every(isSql) && !/sql_id/.test(toJson(each.requests));

const STREAMS: Readonly<
  Record<string, { open(url: string): Stream | Promise<Stream>; supports?(each: Case): boolean }>
> = {
  v3: { open: (url) => overHttp(url, "v3") },
  v2: { open: (url) => overHttp(url, "v2"), supports: inVersion2 },
  v1: { open: overVersion1, supports: (each) => each.requests.length === 1 && inVersion1(each) },
  cursor: { open: (url) => overHttp(url, "v3", true) },
  protobuf: { open: (url) => overHttp(url, "v3-protobuf") },
  "protobuf-cursor": { open: (url) => overHttp(url, "v3-protobuf", true) },
  ws1: { open: (url) => overSocket(url, "hrana1"), supports: inVersion1 },
  ws2: { open: (url) => overSocket(url, "hrana2"), supports: inVersion2 },
  ws3: { open: (url) => overSocket(url, "hrana3") },
  "ws-protobuf-cursor": { open: (url) => overSocket(url, "hrana3-protobuf", true) },
};

/** `plain` stands for the requests outside a stream. */
export const TRANSPORTS: readonly string[] = [...Object.keys(STREAMS), "plain"];

/** Removes statistics, and walraft's own form of an error. The plain requests show those fields. */
function cleaned(value: Json): Json {
  if (Array.isArray(value)) {
    return value.filter((each) => !/^(?:replication_index|unknown)$/.test(each?.type)).map(cleaned);
  }
  if (value === null || typeof value !== "object") return value;
  const omitted = [...STATISTICS, ..."message" in value ? ["error"] : []];
  const kept = Object.entries(value).filter(([key, each]) => !omitted.includes(key) && each !== undefined);
  return Object.fromEntries(kept.map(([key, each]) => [key, cleaned(each)]));
}

function reset(url: string): Promise<Buffer> {
  const requests = [{ type: "sequence", sql: `BEGIN; ${SETUP}; COMMIT` }, { type: "close" }];
  return post(`${url}v2/pipeline`, toJson({ requests }));
}

export async function responsesOf(url: string, transport: string): Promise<Responses> {
  await reset(url);
  if (transport === "plain") return await plainResponses(url);
  const { open, supports = () => true } = STREAMS[transport]!;
  const responses: Responses = {};
  for (const { name, writes, requests } of CASES.filter(supports)) {
    const stream = await open(url);
    const results: Json[] = responses[name] = [];
    try {
      for (const request of requests) results.push(cleaned(await stream.run(request)));
    } catch (error) {
      results.push({
        fatal: error instanceof Fatal ? cleaned(error.facts) : { message: (error as Error).message },
      });
    }
    await stream.close().catch(() => {});
    if (writes) await reset(url);
  }
  return responses;
}

async function plainResponses(url: string): Promise<Responses> {
  const responses: Responses = {};
  for (const [name, method, path, body = null, own] of PLAIN) {
    const headers = { ...DRIVER, ...body && { "content-type": "application/json" }, ...own };
    const response = await fetch(url + path, { method, body, headers });
    const type = response.headers.get("content-type")?.split(";")[0];
    const isEndless = type === "text/event-stream";
    if (isEndless) await response.body?.cancel();
    responses[name] = [{
      status: response.status,
      type,
      content: isEndless ? "(stream)" : contentOf(await response.text()),
    }];
  }
  return responses;
}

/** Hides what changes between runs, and keeps the exact form of a number in a string that starts with `#`. */
function contentOf(text: string): Json {
  if (!/^[[{]/.test(text)) return text.slice(0, 30);
  return JSON.parse(
    text.replace(/("baton":)"[^"]*"/, '$1"B"')
      .replace(new RegExp(`("(?:${STATISTICS.join("|")})":)[^,}]*`, "g"), (_, key) => `${key}0`)
      .replace(/(?<=[[,])(\d+\.0|\d{16,}|1e\d+)(?=[\],])/g, '"#$1"'),
  );
}
