import { NodeError } from "../../../core/base/errors.ts";
import { isWithinFairShare } from "../../../core/base/fair_share.ts";
import type { Milliseconds, NodeId } from "../../../core/base/ids.ts";
import { LIMITS } from "../../../core/base/limits.ts";
import type { Clock, Random } from "../../../core/base/ports.ts";
import type { Cluster } from "../../../core/service/cluster.ts";
import type { Principal } from "../../common/principal.ts";

/** A backup that somebody may fetch who shows no token, since browsers send none when they follow a link. */
export interface Download {
  /** The client that asked for the link. The link gives no more rights than that client has when it is used. */
  readonly principal: Principal;
  readonly database: string;
  /** Options as in the query string of a backup. */
  readonly query: string;
}

interface Question {
  readonly secret: string;
  /** Only look: it may be asked again. */
  readonly isHead: boolean;
}

/** By this name members ask each other. */
const PROTOCOL = "download_link";
const SECRET_BYTES = 24;
const ID = /^([1-9][0-9]{0,14})-([A-Za-z0-9_-]{32})$/;
const ASK_MS_MAX = 5_000;

/**
 * Links that work once, within a minute. The member that made one keeps it, and the others ask it: behind a proxy the link may come to
 * any of them.
 */
export class DownloadLinks {
  readonly #node: Cluster;
  readonly #clock: Clock;
  readonly #random: Random;
  /** The oldest first. */
  readonly #downloads = new Map<
    string,
    { readonly download: Download; readonly owner: string; readonly endMs: Milliseconds }
  >();

  constructor(node: Cluster, clock: Clock, random: Random) {
    this.#node = node;
    this.#clock = clock;
    this.#random = random;
  }

  /** @returns its id, for `take` on any member. @throws NodeError queue_full */
  make(download: Download): string {
    this.#forgetOld();
    const { id, role, grants } = download.principal;
    // Signed tokens have no id, so those with equal grants count as one.
    const owner = id ?? JSON.stringify(grants);
    const { size } = this.#downloads;
    const own = this.#downloads.values().reduce((count, each) => count + (each.owner === owner ? 1 : 0), 0);
    if (!isWithinFairShare(LIMITS.downloadLinksMax, size, role === "admin" ? 0 : own)) {
      throw new NodeError(
        "queue_full",
        `Cannot create a link: this node has ${size} unused links, ${own} of them for this token; use them, or try again in a minute`,
        { limit: { name: "downloadLinksMax", value: LIMITS.downloadLinksMax } },
      );
    }
    if (this.#downloads.size === 0) this.#node.handleForwarded(PROTOCOL, (body) => this.#respond(body));
    const secret = this.#random.bytes(SECRET_BYTES).toBase64({ alphabet: "base64url" });
    const endMs = this.#clock.nowMs() + LIMITS.downloadLinkMsMax;
    this.#downloads.set(secret, { download, owner, endMs });
    return `${this.#node.nodeId}-${secret}`;
  }

  /** Uses a link up, unless `isHead`. @throws NodeError not_found */
  async take(id: string, isHead: boolean): Promise<Download> {
    const [, member, secret = ""] = ID.exec(id) ?? [];
    if (member === undefined) throw unknownLink();
    const body = new TextEncoder().encode(JSON.stringify({ secret, isHead } satisfies Question));
    const message = { protocol: PROTOCOL, body };
    const response = await this.#node.forward(Number(member) as NodeId, message, ASK_MS_MAX).catch(
      (cause) => {
        throw unknownLink(cause);
      },
    );
    return JSON.parse(new TextDecoder().decode(response));
  }

  async #respond(body: Uint8Array): Promise<Uint8Array> {
    const { secret, isHead } = JSON.parse(new TextDecoder().decode(body)) as Question;
    this.#forgetOld();
    const found = this.#downloads.get(secret);
    if (found === undefined) throw unknownLink();
    if (!isHead) this.#downloads.delete(secret);
    return await Promise.resolve(new TextEncoder().encode(JSON.stringify(found.download)));
  }

  #forgetOld(): void {
    const nowMs = this.#clock.nowMs();
    for (const [secret, { endMs }] of this.#downloads) {
      if (endMs > nowMs) return;
      this.#downloads.delete(secret);
    }
  }
}

function unknownLink(cause?: unknown): NodeError {
  const message = "Cannot use this link: it works once, within a minute; ask for a new one";
  return new NodeError("not_found", message, {}, { cause });
}
