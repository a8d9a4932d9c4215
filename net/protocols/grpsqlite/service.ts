import type { Milliseconds } from "../../../core/base/ids.ts";
import type { Clock } from "../../../core/base/ports.ts";
import type { Cluster } from "../../../core/service/cluster.ts";
import type { Access } from "../../server/access/access.ts";
import { CallsV1 } from "./calls_v1.ts";
import { CallsV2 } from "./calls_v2.ts";
import type { Caller } from "./grpc_connection.ts";
import { GrpcError, GrpcStatus } from "./grpc_status.ts";
import { CALLS_V1, SERVICE_V1 } from "./messages_v1.ts";
import { CALLS_V2, SERVICE_V2 } from "./messages_v2.ts";
import { PageWriters } from "./page_writers.ts";
import { type CallTable, decodeMessage, encodeMessage, type MessageOf } from "./protobuf.ts";

/** The handlers for the methods in a call table. */
export type Calls<T extends CallTable> = {
  [C in keyof T]: (
    request: MessageOf<T[C]["request"]>,
    caller: Caller,
  ) => Promise<Partial<MessageOf<T[C]["response"]>>>;
};

/** Dispatches calls for both protocol versions. */
export class Service {
  readonly #v1: CallsV1;
  readonly #v2: CallsV2;

  constructor(node: Cluster, access: Access, clock: Pick<Clock, "nowMs">) {
    const deps = { clock, writers: new PageWriters(node, access) };
    this.#v1 = new CallsV1(deps, access);
    this.#v2 = new CallsV2(deps, access);
  }

  async handle(path: string, message: Uint8Array, caller: Caller): Promise<Uint8Array> {
    if (path.startsWith(SERVICE_V1)) {
      return await handleCall(CALLS_V1, this.#v1, path.slice(SERVICE_V1.length), message, caller);
    }
    if (path.startsWith(SERVICE_V2)) {
      return await handleCall(CALLS_V2, this.#v2, path.slice(SERVICE_V2.length), message, caller);
    }
    throw unknownMethod(path);
  }

  closeIdle(nowMs: Milliseconds): void {
    for (const { clients } of [this.#v1, this.#v2]) clients.closeIdle(nowMs);
  }

  close(): void {
    for (const { clients } of [this.#v1, this.#v2]) clients.close();
  }
}

async function handleCall<T extends CallTable>(
  table: T,
  calls: Calls<T>,
  name: string,
  message: Uint8Array,
  caller: Caller,
): Promise<Uint8Array> {
  if (!Object.hasOwn(table, name)) throw unknownMethod(name);
  const { request, response } = table[name as keyof T]!;
  return encodeMessage(
    response,
    await calls[name as keyof T](decodeMessage(request, message) as never, caller),
  );
}

function unknownMethod(name: string): GrpcError {
  return new GrpcError(GrpcStatus.unimplemented, `Unknown method ${name}`);
}
