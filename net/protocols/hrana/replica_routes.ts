/** The HTTP routes from which libSQL's embedded replicas (`syncUrl`) download a database and its changes. */
import { NodeError } from "../../../core/base/errors.ts";
import { LIMITS } from "../../../core/base/limits.ts";
import type { FramesResponse, Replicas } from "../../../core/service/replicas.ts";
import { HTTP_STATUS } from "../../common/error_body.ts";
import type { Principal } from "../../common/principal.ts";
import { FOLLOWS_HEADER } from "../../common/proxy_headers.ts";
import {
  type HttpExtension,
  type HttpRequest,
  type HttpResponse,
  JSON_HEADER,
  TEXT_HEADER,
} from "../../server/http/http_message.ts";
import type { Access } from "../../server/access/access.ts";
import { routeHeaders } from "./fleet_streams.ts";
import { databaseOf } from "./http.ts";

/** The client appends a slash to its URL even if the URL already ends with one. */
const PATH =
  /^(?:\/v1\/databases\/([^/]+))?\/\/?(?:info|export\/(\d{1,10})|sync\/(\d{1,10})\/(\d{1,10})\/(\d{1,10})(?:\/[^/]+)?)$/;
/** The generation that `info` reports after a failure. No database ever has it. */
const FAILED = 1;
/** A frame header has the page number, the page count and 16 bytes that the client ignores. */
const HEADER_BYTES = 24;
const FRAME_BYTES = HEADER_BYTES + LIMITS.replicaPageBytes;
const BYTES_HEADER = "content-type: application/octet-stream";
const NO_STORE = "cache-control: no-store";
const TIMEOUT_MS = LIMITS.requestMsDefault;

export class ReplicaRoutes implements HttpExtension {
  readonly name = "hrana";
  readonly #access: Access;

  constructor(access: Access) {
    this.#access = access;
  }

  serve(request: HttpRequest, principal: Principal): Promise<HttpResponse> | undefined {
    const [path, segment, exported, ...position] = PATH.exec(request.path) ?? [];
    const isSync = position[0] !== undefined;
    const isPush = isSync && request.method === "POST";
    if (path === undefined || (request.method !== "GET" && !isPush)) return undefined;
    return Promise.try(() => {
      if (isPush) throw offlineWrites();
      const [node, database] = [this.#access.nodeFor(principal), databaseOf(request, segment)];
      if (isSync) return sync(node, database, position.map(Number));
      if (exported !== undefined) return download(node, database, Number(exported));
      return info(node, database, request.headers.has(FOLLOWS_HEADER));
    }).catch((error) => failure(error, isSync));
  }
}

/**
 * After any error status except 401, the client switches to a gRPC protocol and hides the error. A failure is
 * therefore reported by the next request: an existing replica ignores the generation, and a new one downloads it.
 * @param followsRoutes whether a proxy handles `database_moved` before the client can see it
 */
async function info(node: Replicas, database: string, followsRoutes: boolean): Promise<HttpResponse> {
  const generation = await node.startReplica(database, TIMEOUT_MS).catch((error) => {
    if (!(error instanceof NodeError) || error.code === "unauthorized") throw error;
    if (error.code === "database_moved" && followsRoutes) throw error;
    return FAILED;
  });
  return { status: 200, headers: [JSON_HEADER, NO_STORE], body: [`{"current_generation":${generation}}`] };
}

async function download(node: Replicas, database: string, generation: number): Promise<HttpResponse> {
  // Repeat the call that failed in `info`, so that the client receives its error.
  if (generation === FAILED) await node.startReplica(database, TIMEOUT_MS);
  const { bytes, chunks } = await node.exportReplica(database, generation, TIMEOUT_MS);
  return { status: 200, headers: [BYTES_HEADER, NO_STORE], body: { length: bytes, chunks } };
}

async function sync(node: Replicas, database: string, position: readonly number[]): Promise<HttpResponse> {
  const [generation = 0, first = 0, end = 0] = position;
  if (first < 1 || end <= first) {
    const message =
      `Cannot read frames from ${first} to ${end}: the range must start at 1 or later and not be empty`;
    throw new NodeError("bad_request", message);
  }
  const response = await node.readFrames({
    database,
    generation,
    first,
    count: end - first,
    timeoutMs: TIMEOUT_MS,
  });
  // The protocol uses status 400 to report the end of a generation.
  return response.frames.length === 0
    ? { status: 400, headers: [JSON_HEADER, NO_STORE], body: [`{"generation":${response.generation}}`] }
    : { status: 200, headers: [BYTES_HEADER, NO_STORE], body: [encodeFrames(response)] };
}

function encodeFrames({ frames, pages }: FramesResponse): Uint8Array {
  const bytes = new Uint8Array(frames.length * FRAME_BYTES);
  const view = new DataView(bytes.buffer);
  frames.forEach(({ pageNumber, pageCount }, i) => {
    view.setUint32(i * FRAME_BYTES, pageNumber);
    view.setUint32(i * FRAME_BYTES + 4, pageCount);
    bytes.set(
      pages.subarray(i * LIMITS.replicaPageBytes, (i + 1) * LIMITS.replicaPageBytes),
      i * FRAME_BYTES + HEADER_BYTES,
    );
  });
  return bytes;
}

function offlineWrites(): NodeError {
  return new NodeError(
    "forbidden",
    "Cannot accept the replica's local changes: offline writes are not supported; copy out any rows that you need, " +
      "delete the local file and its -info, -wal and -shm files, and open the replica without the offline option",
  );
}

/**
 * The body is plain text, because the client quotes it in its own error. While syncing, the client takes statuses
 * 400 and 500 for the end of a generation, so they are replaced.
 */
function failure(error: unknown, isSync: boolean): HttpResponse {
  if (!(error instanceof NodeError) || error.code === "internal") throw error;
  const usual: number = HTTP_STATUS[error.code];
  const status = isSync && usual === 400 ? 422 : isSync && usual === 500 ? 503 : usual;
  const headers = [TEXT_HEADER, NO_STORE, ...routeHeaders(error)];
  return { status, headers, body: [new TextEncoder().encode(error.message)] };
}
