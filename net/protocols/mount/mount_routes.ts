import { NodeError } from "../../../core/base/errors.ts";
import { asTimeoutIfSlow } from "../../../core/base/failures/slow_leader.ts";
import type { Milliseconds } from "../../../core/base/ids.ts";
import { LIMITS } from "../../../core/base/limits.ts";
import type { FileAccess, MountRecord, MountRequest } from "../../../core/service/mounts.ts";
import type { NodeService } from "../../../core/service/node_service.ts";
import {
  CLUSTER_HEADER,
  decodeMessage,
  encodeMessage,
  LEADS_HEADER,
  MESSAGE_BYTES_MAX,
  MOUNT_PATH,
  MOUNT_TYPE,
  type MountMessage,
  type MountMethod,
} from "../../common/mount_messages.ts";
import type { Principal } from "../../common/principal.ts";
import type { Access } from "../../server/access/access.ts";
import { rejectEndUser } from "../../server/access/end_users.ts";
import { errorResponse } from "../../server/http/error_response.ts";
import type { HttpExtension, HttpRequest, HttpResponse } from "../../server/http/http_message.ts";
import { type BodySpace, readBody } from "../../server/http/read_body.ts";

type Test<T> = (value: unknown) => value is T;

const isText = (value: unknown): value is string => typeof value === "string";
const isFlag = (value: unknown): value is boolean => typeof value === "boolean";
const isCount = (value: unknown): value is number => Number.isSafeInteger(value) && value as number >= 0;
const isCounts = (value: unknown): value is number[] => Array.isArray(value) && value.every(isCount);
const isDatabases = (value: unknown): value is MountRequest["databases"] =>
  Array.isArray(value) && value.every((each) => isText(each?.name) && isFlag(each.mayCreate));
const isRecord = (value: unknown): value is MountRecord => {
  const { database, excludes, named } = Object(value);
  return isText(database) && Array.isArray(excludes) && excludes.every(isText) && Array.isArray(named) &&
    named.every((each) => isText(each?.path) && isText(each.database));
};
const isAccess = (value: unknown): value is FileAccess => {
  const { path, mode, uid, gid } = Object(value);
  return isText(path) && path.length <= LIMITS.mountPathBytesMax && isCounts([mode, uid, gid]) &&
    mode <= 0o777;
};
const isPaths = (value: unknown): value is string[] =>
  Array.isArray(value) && value.length <= LIMITS.mountUnprotectedShownMax &&
  value.every((path) => isText(path) && path.length <= LIMITS.mountPathBytesMax);
const optional = <T>(test: Test<T>) => (value: unknown): value is T | undefined =>
  value === undefined || test(value);

const OWNER = { owner: isText };
const DATABASE = { ...OWNER, database: isText };
const REPORT = { position: optional(isCount), setAside: optional(isCount) };
const REQUEST = {
  key: isText,
  holder: isText,
  databases: isDatabases,
  ...REPORT,
  directory: isRecord,
  changesRecord: optional(isFlag),
};
const READ = { ...DATABASE, version: isCount, first: isCount, count: isCount };
const PART = {
  ...DATABASE,
  fence: isText,
  version: isCount,
  pageSize: isCount,
  pageCount: isCount,
  number: isCount,
  isLast: isFlag,
  pageNumbers: isCounts,
};

type Handler = (node: NodeService, message: MountMessage, timeoutMs: Milliseconds) => Promise<Uint8Array[]>;

const HANDLERS: Readonly<Record<MountMethod, Handler>> = {
  nodes: (node) => Promise.resolve(encodeMessage({ addresses: node.httpAddresses() })),
  async "acquire-directory"(node, message, timeoutMs) {
    return encodeMessage(await node.acquireMount(pick(message, REQUEST), timeoutMs));
  },
  async record(node, message, timeoutMs) {
    const { owner, record } = pick(message, { ...OWNER, record: isRecord });
    await node.recordMount(owner, record, timeoutMs);
    return encodeMessage({});
  },
  async access(node, message, timeoutMs) {
    const { owner, database, access } = pick(message, { ...DATABASE, access: optional(isAccess) });
    return encodeMessage({ access: await node.accessMount(owner, database, access, timeoutMs) });
  },
  async renew(node, message, timeoutMs) {
    const { owner, ...report } = pick(message, { ...OWNER, ...REPORT, unprotected: optional(isPaths) });
    await node.renewMount(owner, timeoutMs, Object.keys(report).length > 0 ? report : undefined);
    return encodeMessage({});
  },
  async release(node, message, timeoutMs) {
    await node.releaseMount(pick(message, OWNER).owner, timeoutMs);
    return encodeMessage({});
  },
  async fence(node, message, timeoutMs) {
    const { owner, database } = pick(message, DATABASE);
    return encodeMessage(await node.fenceMount(owner, database, timeoutMs));
  },
  async read(node, message, timeoutMs) {
    return encodeMessage({}, await node.readMount(pick(message, READ), timeoutMs));
  },
  async commit(node, message, timeoutMs) {
    const part = { ...pick(message, PART), pages: message.pages };
    return encodeMessage({ version: await node.commitMount(part, timeoutMs) });
  },
};

/** Serves `walraft mount` on the HTTP port. See `net/common/mount_messages.ts`. */
export class MountRoutes implements HttpExtension {
  readonly name = "mount";
  readonly #access: Pick<Access, "nodeFor">;

  constructor(access: Pick<Access, "nodeFor">) {
    this.#access = access;
  }

  serve(request: HttpRequest, principal: Principal, space: BodySpace): Promise<HttpResponse> | undefined {
    if (request.method !== "POST" || !request.path.startsWith(MOUNT_PATH)) return undefined;
    const method = request.path.slice(MOUNT_PATH.length);
    if (!Object.hasOwn(HANDLERS, method)) return undefined;
    return this.#serve(HANDLERS[method as MountMethod], request, principal, space);
  }

  async #serve(
    handler: Handler,
    request: HttpRequest,
    principal: Principal,
    space: BodySpace,
  ): Promise<HttpResponse> {
    rejectEndUser(principal, "mount a database");
    const node = this.#access.nodeFor(principal);
    let response: HttpResponse;
    try {
      const message = await readBody(request, MESSAGE_BYTES_MAX, space, decodeMessage);
      checkHeaders(request, node.clusterId);
      const { timeoutMs } = pick(message, { timeoutMs: isCount });
      const body = await handler(node, message, Math.min(timeoutMs, LIMITS.requestMsMax));
      response = { status: 200, headers: [`content-type: ${MOUNT_TYPE}`], body };
    } catch (error) {
      if (!(error instanceof NodeError) || error.code === "internal") throw error;
      response = errorResponse(asTimeoutIfSlow(error), "json");
    }
    const identity = [
      `${CLUSTER_HEADER}: ${node.clusterId}`,
      `${LEADS_HEADER}: ${Number(node.runsHere("write"))}`,
    ];
    return { ...response, headers: [...response.headers, ...identity] };
  }
}

function checkHeaders({ headers }: HttpRequest, clusterId: string): void {
  // A web page cannot send this type to another origin without a preflight.
  if (headers.get("content-type") !== MOUNT_TYPE) {
    throw new NodeError("unsupported_media_type", `Cannot serve the mount: send content-type: ${MOUNT_TYPE}`);
  }
  if ((headers.get(CLUSTER_HEADER) ?? clusterId) !== clusterId) {
    throw new NodeError(
      "wrong_cluster",
      `Cannot serve a mount of another cluster: this node belongs to ${clusterId}`,
    );
  }
}

function pick<T>({ fields }: MountMessage, tests: { readonly [K in keyof T]: Test<T[K]> }): T {
  const picked: Partial<T> = {};
  for (const field in tests) {
    const value = fields[field];
    if (!tests[field](value)) {
      throw new NodeError("bad_request", `Cannot read the mount message: ${field} is missing or invalid`, {
        field,
      });
    }
    if (value !== undefined) picked[field] = value;
  }
  return picked as T;
}
