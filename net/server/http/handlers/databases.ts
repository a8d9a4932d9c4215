import { NodeError } from "../../../../core/base/errors.ts";
import { LIMITS } from "../../../../core/base/limits.ts";
import type { DatabaseDescription, Databases, Replacing } from "../../../../core/service/databases.ts";
import type { ResponseBody } from "../../api/response_schemas.ts";
import {
  BackupFailureQuery,
  BackupQuery,
  CheckpointQuery,
  CreateDatabaseRequestBody,
  DropQuery,
  ListQuery,
  RestoreQuery,
  TimeoutQuery,
  toAsOf,
} from "../../api/schemas.ts";
import type { Output } from "../../api/validate.ts";
import { mediaType } from "../response_encoding.ts";
import { type Exchange, indexHeader } from "../exchange.ts";
import { type HttpResponse, isStream } from "../http_message.ts";
import { readChunks } from "../read_body.ts";

const FILE_TYPE = "application/vnd.sqlite3";
const UPLOAD_TYPES = new Set(["", FILE_TYPE, "application/x-sqlite3", "application/octet-stream"]);

/** `GET /v1/databases` */
export async function listDatabases(exchange: Exchange): Promise<HttpResponse> {
  const { level, ...range } = exchange.query(ListQuery);
  // A cluster that has left its fleet cannot list, and another cluster can join during the listing.
  await exchange.requireClusterScope("list the databases", "stale");
  const databases = await exchange.node.listDatabases(level, range);
  await exchange.requireClusterScope("list the databases", "stale");
  await exchange.requireNoneMissing();
  return await exchange.respondWithList(
    "databases" satisfies keyof ResponseBody<"DatabaseList">,
    databases,
    toDatabaseBody,
  );
}

/** `POST /v1/databases` */
export async function createDatabase(exchange: Exchange): Promise<HttpResponse> {
  const { name, from, timeout_ms: timeoutMs } = await exchange.body(CreateDatabaseRequestBody);
  const { node, adminKey: idempotencyKey } = exchange;
  const { index } = from === undefined
    ? await node.createDatabase(name, true, timeoutMs, idempotencyKey)
    : await exchange.copyingNode.branch(from, { name, isTemplate: true, idempotencyKey, timeoutMs });
  return exchange.respond(201, { name, index } satisfies ResponseBody<"CreateDatabaseAnswer">, index);
}

/** `GET /v1/databases/{database}` */
export async function describeDatabase(exchange: Exchange): Promise<HttpResponse> {
  const description = await exchange.node.describeDatabase(exchange.database);
  return exchange.respond(200, toDatabaseBody(description), description.index);
}

/** `DELETE /v1/databases/{database}` */
export async function dropDatabase(exchange: Exchange): Promise<HttpResponse> {
  const { node, database, adminKey: idempotencyKey } = exchange;
  const { timeout_ms: timeoutMs, epoch } = exchange.query(DropQuery);
  const { index } = await node.dropDatabase(database, timeoutMs, idempotencyKey, epoch);
  const body: ResponseBody<"DropDatabaseAnswer"> = { index };
  if (node.hasFleetStore()) {
    // The drop has succeeded, so a failed lookup must not fail the request.
    const location = await node.locate(database, timeoutMs).catch(() => undefined);
    if (location?.state === "here" && location.arrival !== undefined) body.moved_from = location.arrival.from;
  }
  return exchange.respond(200, body, index);
}

/** `GET /v1/databases/{database}/backup` */
export function backup(exchange: Exchange): Promise<HttpResponse> {
  return sendBackup(exchange.copyingNode, exchange.database, exchange.query(BackupQuery));
}

async function sendBackup(
  node: Databases,
  name: string,
  { level, as_of: pointInTime, timeout_ms: timeoutMs }: Output<typeof BackupQuery>,
): Promise<HttpResponse> {
  const asOf = pointInTime === undefined ? undefined : toAsOf(pointInTime);
  const { id, index, bytes, chunks } = await node.backup(name, timeoutMs, level, asOf);
  return {
    status: 200,
    headers: [
      `content-type: ${FILE_TYPE}`,
      `content-disposition: attachment; filename="${name}.db"`,
      indexHeader(index),
      `walraft-backup: ${id}`,
    ],
    // A slow reader looks paused until much of the socket's buffer has drained, and it holds only one chunk.
    body: { length: bytes, chunks, pauseMsMax: LIMITS.requestMsMax },
  };
}

/** `GET /v1/databases/{database}/backup-failure` */
export async function backupFailure(exchange: Exchange): Promise<HttpResponse> {
  const { id } = exchange.query(BackupFailureQuery);
  const failure = await exchange.node.backupFailure(exchange.database, id);
  return exchange.respond(200, { failure } satisfies ResponseBody<"BackupFailure">);
}

/**
 * `POST /v1/databases/{database}/backup`. Creates a download link. A trial backup is started first, so that
 * errors are reported in this response instead of during the browser's download.
 */
export async function linkBackup(exchange: Exchange): Promise<HttpResponse> {
  const { principal, database, request: { query }, deps: { access: { links }, clock } } = exchange;
  const { body } = await backup(exchange);
  if (isStream(body)) await body.chunks.return?.();
  const path = `/v1/links/${links.make({ principal, database, query })}`;
  const expires = new Date(clock.wallMs() + LIMITS.downloadLinkMsMax).toISOString();
  return exchange.respond(201, { path, expires } satisfies ResponseBody<"Link">);
}

/** `GET /v1/links/{link}` */
export async function openLink(exchange: Exchange): Promise<HttpResponse> {
  const { access } = exchange.deps;
  const { principal, database, query } = await access.links.take(
    exchange.link,
    exchange.request.method === "HEAD",
  );
  const response = await sendBackup(
    access.nodeFor(principal),
    database,
    exchange.queryOf(BackupQuery, query),
  );
  const own = ["cache-control: no-store", "referrer-policy: no-referrer", "accept-ranges: none"];
  return { ...response, headers: [...response.headers, ...own] };
}

/**
 * `POST /v1/databases/{database}/checkpoint`. The request applies to this node's database file and is never
 * forwarded.
 */
export async function checkpoint(exchange: Exchange): Promise<HttpResponse> {
  const name = exchange.database;
  const { mode, timeout_ms: timeoutMs } = exchange.query(CheckpointQuery);
  const { index, complete } = await exchange.node.checkpoint(name, mode, timeoutMs);
  return exchange.respond(
    200,
    { checkpoint_index: index, complete } satisfies ResponseBody<"CheckpointAnswer">,
  );
}

/** `DELETE /v1/databases/{database}/mark` */
export async function unmark(exchange: Exchange): Promise<HttpResponse> {
  const wasMarked = await exchange.node.clearMark(exchange.database, exchange.query(TimeoutQuery).timeout_ms);
  return exchange.respond(200, { was_marked: wasMarked } satisfies ResponseBody<"Unmarked">);
}

const STATES = { true: "paused", false: "live" } as const;

/** `PUT /v1/databases/{database}` */
export async function restore(exchange: Exchange): Promise<HttpResponse> {
  const { database: name, adminKey: idempotencyKey } = exchange;
  const query = exchange.query(RestoreQuery);
  const replacing = replacingOf(query);
  const type = mediaType(exchange.request.headers.get("content-type"));
  if (!UPLOAD_TYPES.has(type)) {
    throw new NodeError(
      "unsupported_media_type",
      `Cannot restore from ${type}: send content-type: ${FILE_TYPE}`,
    );
  }
  const parts = readChunks(exchange.request.body, exchange.deps.uploadBytesMax, query.timeout_ms);
  const { index, pages, pageSize, warnings, isPaused } = await exchange.copyingNode.restore(
    name,
    parts,
    query.timeout_ms,
    replacing,
    replacing === "dry_run" ? undefined : idempotencyKey,
    query.undone === "true" ? "undone" : query.paused && STATES[query.paused],
  );
  return exchange.respond(
    200,
    {
      index,
      pages,
      page_size: pageSize,
      ...warnings && { warnings: [...warnings] },
      ...isPaused && { paused: true },
    } satisfies ResponseBody<
      "RestoreAnswer"
    >,
    index,
  );
}

function replacingOf(query: Output<typeof RestoreQuery>): Replacing | undefined {
  const { if_unchanged_since: since, keep_as: keepAs } = query;
  const isDryRun = query.dry_run === "true";
  if (!isDryRun && keepAs === undefined) return since;
  if (since === undefined && query.undone !== "true") {
    if (keepAs === undefined) return "dry_run";
    if (!isDryRun) return { keepAs };
  }
  throw new NodeError(
    "bad_request",
    "Cannot combine keep_as or dry_run with each other, with if_unchanged_since or with undone",
  );
}

function toDatabaseBody(description: DatabaseDescription): ResponseBody<"Database"> {
  const { wallMs } = description.history ?? {};
  return {
    name: description.name,
    id: description.id,
    page_size: description.pageSize,
    pages: description.pages,
    bytes: description.bytes,
    index: description.index,
    tip: description.tip,
    checkpoint_index: description.checkpointIndex,
    uploaded_index: description.uploadedIndex,
    epoch: description.epoch,
    undone: description.isUndone,
    paused: description.isPaused,
    history_index: description.history?.index,
    history_time: wallMs === undefined ? undefined : new Date(wallMs).toISOString(),
  };
}
