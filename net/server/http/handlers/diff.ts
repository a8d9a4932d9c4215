/** Handlers that compare two databases, or one database at two points in time. */
import { Buffer } from "node:buffer";
import type { DiffOptions, DiffResponse, PointInTimeInfo } from "../../../../core/service/databases.ts";
import { DiffAllRequestBody, DiffRequestBody, toAsOf } from "../../api/schemas.ts";
import type { Output } from "../../api/validate.ts";
import { type ResponseFacts, spliceFields } from "../response_encoding.ts";
import type { Exchange } from "../exchange.ts";
import type { HttpResponse } from "../http_message.ts";
import { describePointInTime } from "./past.ts";

/** `POST /v1/databases/{database}/diff`. The comparison stops when the client disconnects. */
export async function diff(exchange: Exchange): Promise<HttpResponse> {
  const { limit, ...body } = await exchange.body(DiffRequestBody);
  const response = await compare(exchange, body, { rowsMax: limit, format: exchange.format });
  await response.rest.return?.();
  const rejection = exchange.deps.metrics.responses.queryRejection(
    exchange.database,
    response.fields.bytes.length,
  );
  if (rejection !== undefined) throw rejection;
  return { status: 200, headers: exchange.headers(), body: spliceFields(response.fields, sidesOf(response)) };
}

/** `POST /v1/databases/{database}/diff-all` */
export async function diffAll(exchange: Exchange): Promise<HttpResponse> {
  const response = await compare(exchange, await exchange.body(DiffAllRequestBody), {
    rowsMax: 0,
    format: "json",
  });
  const { fields, rest } = response;
  const first = [toLine(spliceFields(fields, sidesOf(response)))];
  // Write the iterator by hand so that it always closes `rest`. A generator skips its cleanup if the consumer
  // closes it before the first `next()`.
  const chunks: AsyncIterator<Uint8Array> = {
    async next() {
      if (first.length > 0) return { value: first.pop()! };
      const { done, value } = await rest.next();
      return done ? { done, value: undefined } : { value: toLine(["{", value.bytes, "}"]) };
    },
    async return() {
      await rest.return?.();
      return { done: true, value: undefined };
    },
  };
  const [, ...headers] = exchange.headers();
  return {
    status: 200,
    headers: ["content-type: application/x-ndjson", ...headers],
    body: { length: undefined, chunks },
  };
}

function compare(
  { node, database, request: { signal } }: Exchange,
  { from, from_as_of: before, as_of: after, table, timeout_ms: timeoutMs }: Output<typeof DiffAllRequestBody>,
  response: Pick<DiffOptions, "rowsMax" | "format">,
): Promise<DiffResponse> {
  const [fromAsOf, asOf] = [before, after].map((pointInTime) =>
    pointInTime === undefined ? undefined : toAsOf(pointInTime)
  );
  return node.diff(database, { from, fromAsOf, asOf, table, timeoutMs, signal, ...response });
}

function sidesOf({ from, to }: DiffResponse): ResponseFacts {
  const describe = (side: PointInTimeInfo) => ({ ...describePointInTime(side), damaged_files: side.damaged });
  return { from: describe(from), to: describe(to) };
}

function toLine(parts: readonly (Uint8Array | string)[]): Uint8Array {
  return Buffer.concat([...parts, "\n"].map((part) => typeof part === "string" ? Buffer.from(part) : part));
}
