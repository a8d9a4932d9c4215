import { NodeError } from "../../../core/base/errors.ts";
import type { Clock, Random } from "../../../core/base/ports.ts";
import type { NodeService } from "../../../core/service/node_service.ts";
import { RequestKeys } from "../../../core/service/request_keys.ts";
import { DownloadLinks } from "./download_links.ts";
import { grantedNode } from "./granted_node.ts";
import { ADMIN, type Principal } from "../../common/principal.ts";
import type { SignedTokens } from "./signed_tokens.ts";
import { digestOf, idOf, isAccount, isSame, type KeptToken, principalOf, Tokens } from "./tokens.ts";

export interface AccessDeps {
  readonly clock: Clock;
  readonly random: Random;
  /** Token of the first admin. Without one, whoever reaches the node may do everything. */
  readonly token?: string | undefined;
  readonly signed?: SignedTokens | undefined;
  /** Links of this node, where it has more than one `Access`. */
  readonly links?: DownloadLinks;
}

/** 100 bytes each. */
const DIGESTS_MAX = 10_000;

/** Says who a client is, and gives it the node as it may use it. The same for every protocol. */
export class Access {
  readonly tokens: Tokens;
  readonly links: DownloadLinks;
  /** For requests of admins only: it uses the node without access checks. */
  readonly keys: RequestKeys;
  readonly #node: NodeService;
  readonly #clock: Clock;
  /** Digest of the admin's token. */
  readonly #digest: Uint8Array | undefined;
  readonly #signed: SignedTokens | undefined;
  /** Digests of tokens that were right: to hash one with every request would cost a third of a short query. */
  readonly #digests = new Map<string, Uint8Array>();

  constructor(node: NodeService, { clock, random, token, signed, links }: AccessDeps) {
    this.tokens = new Tokens(node, clock, random);
    this.links = links ?? new DownloadLinks(node, clock, random);
    this.keys = new RequestKeys(node, clock);
    this.#node = node;
    this.#clock = clock;
    this.#digest = token === undefined || token === "" ? undefined : digestOf(token);
    this.#signed = signed;
  }

  /** Nobody needs a token. */
  get isOpen(): boolean {
    return this.#digest === undefined;
  }

  /**
   * @param token undefined where the client showed none
   * @throws NodeError unauthorized; the token does not appear in the message
   */
  admit(token: string | undefined): Principal | Promise<Principal> {
    if (this.#digest === undefined) return ADMIN;
    if (token === undefined) {
      throw new NodeError(
        "unauthorized",
        "Cannot serve the request without a token: send the header authorization: Bearer TOKEN",
      );
    }
    const digest = this.#digests.get(token) ?? digestOf(token);
    if (isSame(digest, this.#digest)) {
      this.#remember(token, digest);
      return ADMIN;
    }
    const id = idOf(token);
    if (id !== undefined) return this.#admit(token, digest, id);
    if (this.#signed !== undefined && token.startsWith("ey")) return this.#signed.verify(token);
    throw wrongToken();
  }

  /**
   * For protocols in which the token itself is never sent.
   *
   * @param user the id of a token, or `admin`
   * @returns `SHA256(SHA256(token))`, and whose it is; undefined: there is no such user
   */
  async passwordOf(
    user: string,
  ): Promise<{ readonly digest: Uint8Array; readonly principal: Principal } | undefined> {
    if (user === ADMIN.id) {
      return this.#digest === undefined ? undefined : { digest: this.#digest, principal: ADMIN };
    }
    const token = isAccount(user) ? undefined : await this.tokens.find(user);
    return token === undefined ? undefined : { digest: token.digest, principal: principalOf(token) };
  }

  /** The node as that principal may use it. */
  nodeFor(principal: Principal): NodeService {
    if (principal.id === ADMIN.id) return this.#node;
    return grantedNode(this.#node, principal, () => this.confirm(principal));
  }

  #admit(token: string, digest: Uint8Array, id: string): Principal | Promise<Principal> {
    const judge = (kept: KeptToken | undefined): Principal => {
      if (kept === undefined || !isSame(digest, kept.digest)) throw wrongToken();
      this.#remember(token, digest);
      return principalOf(kept);
    };
    const kept = this.tokens.find(id);
    return kept instanceof Promise ? kept.then(judge) : judge(kept);
  }

  #remember(token: string, digest: Uint8Array): void {
    if (this.#digests.size >= DIGESTS_MAX) this.#digests.clear();
    this.#digests.set(token, digest);
  }

  /** A connection may outlive its token. @throws NodeError unauthorized once that has expired or was revoked */
  confirm({ id, expiresMs = Infinity }: Principal): void | Promise<void> {
    if (id === ADMIN.id) return;
    if (expiresMs <= this.#clock.wallMs()) throw wrongToken();
    if (id === undefined) return;
    const judge = (kept: KeptToken | undefined): void => {
      if (kept === undefined) throw wrongToken();
    };
    const kept = this.tokens.find(id);
    return kept instanceof Promise ? kept.then(judge) : judge(kept);
  }
}

function wrongToken(): NodeError {
  return new NodeError(
    "unauthorized",
    "Cannot serve the request: the token is wrong, has expired or was revoked",
  );
}
