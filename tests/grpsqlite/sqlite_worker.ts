/**
 * The worker behind `RemoteSqlite`. It runs SQLite, whose VFS blocks while the main thread makes each gRPC
 * call.
 */
import createModule from "wa-sqlite/dist/wa-sqlite.mjs";
import { createXXHash3 } from "hash-wasm";
import * as sqlite from "wa-sqlite/src/sqlite-api.js";
import { GrpcError } from "../../net/protocols/grpsqlite/grpc_status.ts";
import { CALLS_V1, SERVICE_V1 } from "../../net/protocols/grpsqlite/messages_v1.ts";
import { CALLS_V2, SERVICE_V2 } from "../../net/protocols/grpsqlite/messages_v2.ts";
import { type CallTable, decodeMessage, encodeMessage } from "../../net/protocols/grpsqlite/protobuf.ts";
import type { SendCall } from "./vfs_base.ts";
import { VfsV1 } from "./vfs_v1.ts";
import { VfsV2 } from "./vfs_v2.ts";

/** A command from the test. */
export type Order =
  | {
    readonly kind: "start";
    readonly shared: SharedArrayBuffer;
    readonly version: 1 | 2;
    readonly token: string;
    readonly wasm: Uint8Array;
  }
  | { readonly kind: "open"; readonly path: string; readonly readOnly: boolean }
  | { readonly kind: "run"; readonly sql: string }
  | { readonly kind: "heartbeat" }
  | { readonly kind: "close" };

/** A message to the main thread: either a gRPC call to make or the result of a command. */
export type Report =
  | { readonly path: string; readonly message: Uint8Array }
  | { readonly rows: readonly (readonly unknown[])[] }
  | { readonly error: string };

/**
 * The size of the header in shared memory, which holds a ready flag, the status and the length. The response
 * or error message follows the header.
 */
export const HEAD_BYTES = 12;
export const SHARED_BYTES = HEAD_BYTES + 256 * 1024;

const worker = self as unknown as {
  postMessage(report: Report): void;
  onmessage: ((event: { readonly data: Order }) => void) | null;
};

let api: ReturnType<typeof sqlite.Factory>;
let vfs: VfsV1 | VfsV2;
let database = 0;

function asker<T extends CallTable>(shared: SharedArrayBuffer, service: string, table: T): SendCall<T> {
  const head = new Int32Array(shared, 0, 3);
  return (name, request) => {
    Atomics.store(head, 0, 0);
    const { request: fields, response } = table[name]!;
    worker.postMessage({ path: service + name, message: encodeMessage(fields, request) });
    // Loop, because a late notification for the previous response can cause a spurious wakeup.
    while (Atomics.load(head, 0) === 0) Atomics.wait(head, 0, 0);
    const bytes = new Uint8Array(shared, HEAD_BYTES, head[2]).slice();
    if (head[1] !== 0) throw new GrpcError(head[1]!, new TextDecoder().decode(bytes));
    return decodeMessage(response, bytes) as never;
  };
}

async function carryOut(order: Order): Promise<unknown[][]> {
  switch (order.kind) {
    case "start": {
      const { wasm, shared, version, token } = order;
      const module = await createModule({ wasmBinary: wasm });
      api = sqlite.Factory(module);
      const parts = { module, hash: await createXXHash3() };
      vfs = version === 1
        ? new VfsV1(parts, asker(shared, SERVICE_V1, CALLS_V1), token)
        : new VfsV2(parts, asker(shared, SERVICE_V2, CALLS_V2), token);
      api.vfs_register(vfs as never, true);
      return [];
    }
    case "open":
      database = await api.open_v2(order.path, order.readOnly ? 1 : 6, "grpsqlite");
      return [];
    case "run": {
      const rows: unknown[][] = [];
      await api.exec(database, order.sql, (row: unknown[]) => void rows.push(row));
      return rows;
    }
    case "heartbeat":
      vfs.heartbeat();
      return [];
    case "close":
      await api.close(database);
      return [];
  }
}

worker.onmessage = ({ data }) => {
  carryOut(data).then(
    (rows) => worker.postMessage({ rows }),
    // SQLite reports only "disk I/O error", so append the underlying reason. The real VFS would write this
    // reason to its log.
    (error) => worker.postMessage({ error: `${error.message}: ${vfs?.refusal ?? "no refusal"}` }),
  );
};
