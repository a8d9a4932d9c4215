import { NodeError } from "../../../core/base/errors.ts";
import { countOwn, isWithinFairShare } from "../../../core/base/resources/fair_share.ts";
import type { Milliseconds, NodeId } from "../../../core/base/ids.ts";
import { LIMITS } from "../../../core/base/limits.ts";
import type { Clock, Random } from "../../../core/base/ports.ts";
import type { Cluster } from "../../../core/service/cluster.ts";
import type { Principal } from "../../common/principal.ts";

/** A backup that can be downloaded without a token, because browsers do not send a token when following a link. */
interface Download {
  /** The client that created the link. Its permissions are checked again when the link is used. */
  readonly principal: Principal;
  readonly database: string;
  /** The query string of the backup request. */
  readonly query: string;
}

interface LinkRequest {
  readonly secret: string;
  /** Whether to look up the link without consuming it. */
  readonly isHead: boolean;
}

/** The protocol name that nodes use to forward link lookups. */
const PROTOCOL = "download_link";
const SECRET_BYTES = 24;
const ID = /^([1-9][0-9]{0,14})-([A-Za-z0-9_-]{32})$/;
const ASK_MS_MAX = 5_000;

/**
 * Single-use download links that expire after a minute. Behind a proxy, a download request may reach any
 * node. That node looks up the link on the node that created it.
 */
export class DownloadLinks {
  readonly #node: Cluster;
  readonly #clock: Clock;
  readonly #random: Random;
  /** The unused links by secret, oldest first. */
  readonly #downloads = new Map<
    string,
    { readonly download: Download; readonly owner: string; readonly endMs: Milliseconds }
  >();

  constructor(node: Cluster, clock: Clock, random: Random) {
    this.#node = node;
    this.#clock = clock;
    this.#random = random;
  }

  /**
   * @returns the link's ID, which `take` accepts on any node
   * @throws NodeError queue_full
   */
  make(download: Download): string {
    this.#forgetOld();
    const { id, role, grants } = download.principal;
    // Signed tokens have no ID, so all signed tokens with the same grants are treated as one owner.
    const owner = id ?? JSON.stringify(grants);
    const { size } = this.#downloads;
    const holders = this.#downloads.values().map((each) => ({
      database: each.download.database,
      tokenId: each.owner,
    }));
    const own = countOwn(holders, { database: download.database, tokenId: owner });
    if (!isWithinFairShare(LIMITS.downloadLinksMax, size, role === "admin" ? 0 : own)) {
      throw new NodeError(
        "queue_full",
        `Cannot create a link: this node has ${size} unused links, and this token has used its share for ${download.database}; ` +
          `use them, or try again in a minute`,
        { limit: { name: "downloadLinksMax", value: LIMITS.downloadLinksMax } },
      );
    }
    if (this.#downloads.size === 0) this.#node.handleForwarded(PROTOCOL, (body) => this.#respond(body));
    const secret = this.#random.bytes(SECRET_BYTES).toBase64({ alphabet: "base64url" });
    const endMs = this.#clock.nowMs() + LIMITS.downloadLinkMsMax;
    this.#downloads.set(secret, { download, owner, endMs });
    return `${this.#node.nodeId}-${secret}`;
  }

  /**
   * Returns the link's download and consumes the link, unless `isHead` is set.
   *
   * @throws NodeError not_found
   */
  async take(id: string, isHead: boolean): Promise<Download> {
    const [, member, secret = ""] = ID.exec(id) ?? [];
    if (member === undefined) throw unknownLink();
    const body = new TextEncoder().encode(JSON.stringify({ secret, isHead } satisfies LinkRequest));
    const message = { protocol: PROTOCOL, body };
    const response = await this.#node.forward(Number(member) as NodeId, message, ASK_MS_MAX).catch(
      (cause) => {
        throw unknownLink(cause);
      },
    );
    return JSON.parse(new TextDecoder().decode(response));
  }

  async #respond(body: Uint8Array): Promise<Uint8Array> {
    const { secret, isHead } = JSON.parse(new TextDecoder().decode(body)) as LinkRequest;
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
  const message = "Cannot use this link: links work only once and expire after a minute; ask for a new one";
  return new NodeError("not_found", message, {}, { cause });
}
