import { NodeError } from "../../../core/base/errors.ts";
import type { Milliseconds, NodeId } from "../../../core/base/ids.ts";
import { LIMITS } from "../../../core/base/limits.ts";
import type { Cluster } from "../../../core/service/cluster.ts";
import type { PageWriter } from "../../../core/service/pages.ts";
import type { Access } from "../../server/access/access.ts";
import type { Principal } from "../../common/principal.ts";
import { decodeMessage, encodeMessage, type MessageOf } from "./protobuf.ts";

const PAGES = "pages";

const REQUEST = {
  kind: [1, "string"],
  database: [2, "string"],
  /**
   * A description of the client that claimed the database. It appears in the errors that other clients
   * receive.
   */
  holder: [3, "string"],
  /** The principal as JSON. */
  principal: [4, "string"],
  /** The ID of the target writer. For `open`, the ID of the writer to replace. */
  id: [5, "string"],
  base: [6, "int"],
  writes: [7, [{ offset: [1, "int"], data: [2, "bytes"] }]],
} as const;
const RESPONSE = {
  member: [1, "int"],
  id: [2, "string"],
  index: [3, "int"],
  pageSize: [4, "int"],
  term: [5, "int"],
} as const;

const EMPTY = decodeMessage(REQUEST, new Uint8Array(0));
const NOTHING = decodeMessage(RESPONSE, new Uint8Array(0));

/**
 * `commit` returns once the leader has appended the pages to its Raft log. `settle` returns once a majority
 * of nodes has stored them.
 */
export type WriterCall = "open" | "commit" | "settle" | "renew" | "close";
export type WriterRequest = MessageOf<typeof REQUEST>;
/** One or more whole pages to write to the database file. */
export type FileWrite = WriterRequest["writes"][number];
/**
 * The response to a writer call. It identifies the node that holds the writer. It also identifies the Raft
 * log entry of a commit: either the commit that was requested or the latest commit.
 */
export type WriterResponse = MessageOf<typeof RESPONSE>;

/**
 * Manages the page writers of claimed databases. Writers run on the leader, but clients can connect to any
 * node. Other nodes forward writer requests to the leader.
 */
export class PageWriters {
  readonly #node: Cluster;
  readonly #access: Access;
  /** Keyed by an unguessable ID. */
  readonly #writers = new Map<string, { readonly writer: PageWriter; committed?: Promise<unknown> }>();

  constructor(node: Cluster, access: Access) {
    this.#node = node;
    this.#access = access;
    node.handleForwarded(PAGES, async (body, timeoutMs) => {
      const request = decodeMessage(REQUEST, body);
      return encodeMessage(RESPONSE, await this.#respond(request, timeoutMs));
    });
  }

  async ask(
    to: NodeId | "leader",
    kind: WriterCall,
    request: Partial<WriterRequest>,
    timeoutMs: Milliseconds,
  ): Promise<WriterResponse> {
    // Skip serialization for local requests: encoding and decoding megabytes of pages would block the event
    // loop.
    if (to === this.#node.nodeId) {
      return { ...NOTHING, ...await this.#respond({ ...EMPTY, ...request, kind }, timeoutMs) };
    }
    const body = encodeMessage(REQUEST, { ...request, kind });
    return decodeMessage(RESPONSE, await this.#node.forward(to, { protocol: PAGES, body }, timeoutMs));
  }

  async #respond(request: WriterRequest, timeoutMs: Milliseconds): Promise<Partial<WriterResponse>> {
    const { kind, id, base, writes } = request;
    if (kind === "open") return await this.#open(request, timeoutMs);
    const claim = this.#writers.get(id);
    if (kind === "close") {
      claim?.writer.close();
      this.#writers.delete(id);
      return {};
    }
    if (kind === "settle" && claim !== undefined) {
      await claim.committed;
      return {};
    }
    if (claim === undefined) {
      throw new NodeError("not_found", "The database is no longer mounted; mount it again");
    }
    const { writer } = claim;
    // If the writer has closed, `renew` throws the error that closed it.
    await writer.renew(LIMITS.pagesHoldMs);
    if (kind === "renew") return {};
    const pages = writes.flatMap((write) => pagesOf(write, writer.pageSize));
    const { index, term, committed } = await writer.commit(base, pages, timeoutMs);
    claim.committed = committed;
    return { index, term };
  }

  async #open(request: WriterRequest, timeoutMs: Milliseconds): Promise<WriterResponse> {
    const { database, holder, principal, id } = request;
    this.#writers.get(id)?.writer.close();
    // Keep closed writers until the table is full, so that a client can find out why its writer was closed.
    if (this.#writers.size >= LIMITS.pagesClientsMax) this.#forgetEnded();
    const node = this.#access.nodeFor(JSON.parse(principal) as Principal);
    // Opening a writer creates the database if it is missing. When recovering a claim, first check that the
    // database exists, so that a dropped database is not recreated.
    if (id !== "") (await node.openPages(database, undefined, timeoutMs)).close();
    const writer = await node.openPageWriter(database, { holder, holdMs: LIMITS.pagesHoldMs, timeoutMs });
    const newId = crypto.randomUUID();
    this.#writers.set(newId, { writer });
    const { index, term, pageSize } = writer;
    return { member: this.#node.nodeId, id: newId, index, term, pageSize };
  }

  #forgetEnded(): void {
    for (const [id, { writer }] of this.#writers) if (!writer.isOpen) this.#writers.delete(id);
  }
}

function pagesOf({ offset, data }: FileWrite, pageSize: number): Parameters<PageWriter["commit"]>[1] {
  if (offset < 0 || offset % pageSize !== 0 || data.length % pageSize !== 0) {
    throw new NodeError(
      "bad_request",
      `Cannot write ${data.length} bytes at ${offset}: writes must cover whole pages of ${pageSize} bytes`,
    );
  }
  return Array.from({ length: data.length / pageSize }, (_, i) => ({
    pageNumber: offset / pageSize + i + 1,
    bytes: data.subarray(i * pageSize, (i + 1) * pageSize),
  }));
}
