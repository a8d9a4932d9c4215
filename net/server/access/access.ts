import { andThen, type MaybePromise } from "../../../core/base/async/maybe_promise.ts";
import { NodeError } from "../../../core/base/errors.ts";
import type { Clock, EventSink, Random } from "../../../core/base/ports.ts";
import { RecentMap } from "../../../core/base/collections/recent_map.ts";
import { CREDENTIAL_CHECK } from "../../../core/base/checked_credential.ts";
import { ownState } from "../../../core/service/fleet.ts";
import type { NodeService } from "../../../core/service/node_service.ts";
import { RequestKeys } from "../../../core/service/request_keys.ts";
import type { AdminTokenFile } from "./admin_tokens.ts";
import { CompatibilitySettings, type RemoteCompatibility } from "../sessions/compatibility.ts";
import { keepingMeaning } from "../copies/copied_meaning.ts";
import { rewritingVectorIndexes } from "../copies/former_vector_indexes.ts";
import { DownloadLinks } from "./download_links.ts";
import { endUserOf, rejectEndUser } from "./end_users.ts";
import type { FleetAccess } from "./fleet_access.ts";
import { grantedNode } from "./granted_node.ts";
import { ADMIN, type Credential, type Principal } from "../../common/principal.ts";
import type { ProviderTokens } from "./provider/provider_tokens.ts";
import type { SignedTokens } from "./signed_tokens.ts";
import { type CredentialDeps, StoredCredential, wrongToken } from "./stored_credential.ts";
import { withoutPaused } from "./paused_databases.ts";
import { TenantCreation } from "./tenant_creation.ts";
import { digestOf, idOf, isAccount, isSame, type KeptToken, principalOf, Tokens } from "./tokens.ts";
import { UserCalls } from "./user_calls.ts";

export interface AccessDeps {
  readonly clock: Clock;
  readonly random: Random;
  readonly events?: EventSink;
  /** The admin token or its file. Without it, any client that can reach the node has full access. */
  readonly token?: string | AdminTokenFile | undefined;
  readonly signed?: SignedTokens | undefined;
  readonly provider?: ProviderTokens | undefined;
  /** The node's download links, if several `Access` instances must share them. */
  readonly links?: DownloadLinks;
  /** Returns digests of the options that must be equal in all clusters of a fleet. */
  readonly sharedOptions?: () => Record<string, string>;
}

/** Serves the databases of a fleet's other clusters. See `net/server/relay`. */
export interface ClientRelay {
  readonly settings: RemoteCompatibility;
  /** Returns the credential of a client that presented none. */
  anonymous(protocol: string): Credential;
  nodeFor(principal: Principal): NodeService;
  fleetFor(principal: Principal, access: Access): FleetAccess;
}

interface Secrets {
  /** `SHA256(SHA256(token))` for each of the user's tokens. */
  readonly digests: readonly Uint8Array[];
  readonly principal: Principal;
}

/** The size of the digest cache. Each entry takes about 100 bytes. */
const DIGESTS_MAX = 10_000;

/** Authenticates clients and enforces their permissions. All protocols use this class. */
export class Access {
  readonly tokens: Tokens;
  readonly links: DownloadLinks;
  /**
   * The idempotency keys of admin requests. Only admins may use them, because replaying a stored result
   * bypasses access checks.
   */
  readonly keys: RequestKeys;
  /** These settings apply to every client, including those that may not read the settings database. */
  readonly compatibility: CompatibilitySettings;
  readonly sharedOptions: () => Record<string, string>;
  readonly #node: NodeService;
  readonly #copying: NodeService;
  readonly #clock: Clock;
  /** The admin tokens, or undefined if authentication is off. */
  readonly #admin: Pick<AdminTokenFile, "digests" | "tokens" | "problem"> | undefined;
  readonly #signed: SignedTokens | undefined;
  readonly #provider: ProviderTokens | undefined;
  /**
   * Cached digests of valid tokens. Hashing the token on every request would make a short query about
   * one-third slower.
   */
  readonly #digests = new RecentMap<string, Uint8Array>(DIGESTS_MAX);
  readonly #userCalls = new UserCalls();
  readonly #tenants: TenantCreation;
  readonly #events: EventSink | undefined;
  readonly #credentials: CredentialDeps;
  #relay: ClientRelay | undefined;

  constructor(node: NodeService, deps: AccessDeps) {
    const { clock, random, events, token, signed, provider, links } = deps;
    this.sharedOptions = deps.sharedOptions ?? (() => ({}));
    this.tokens = new Tokens(node, clock, random);
    this.links = links ?? new DownloadLinks(node, clock, random);
    this.keys = new RequestKeys(node, clock);
    this.compatibility = new CompatibilitySettings(node, clock);
    this.#node = node;
    this.#clock = clock;
    if (typeof token !== "string") this.#admin = token;
    else if (token !== "") {
      this.#admin = {
        digests: [digestOf(token)],
        tokens: [token],
        problem: () => undefined,
      };
    }
    this.#signed = signed;
    this.#provider = provider;
    this.#copying = rewritingVectorIndexes(keepingMeaning(node));
    this.#tenants = new TenantCreation(
      withoutPaused(node, (name) => this.claimFor(name) !== undefined),
      clock,
      events,
      this.#copying,
    );
    this.#events = events;
    this.#credentials = { node, tokens: this.tokens, clock };
    if (this.#admin === undefined) return;
    node.handleForwarded(CREDENTIAL_CHECK, async (body) => {
      await StoredCredential.verify(JSON.parse(new TextDecoder().decode(body)), this.#credentials);
      return new Uint8Array(0);
    });
  }

  /** Whether authentication is off. */
  get isOpen(): boolean {
    return this.#admin === undefined;
  }

  /** The tokens with which this node authenticates itself to other clusters. */
  get adminTokens(): readonly string[] {
    return this.#admin?.tokens ?? [];
  }

  /** Returns why the node cannot use its changed token file. */
  tokenFileProblem(): string | undefined {
    return this.#admin?.problem();
  }

  get hasRelay(): boolean {
    return this.#relay !== undefined;
  }

  useRelay(relay: ClientRelay): void {
    this.#relay = relay;
    this.compatibility.remote = relay.settings;
  }

  /**
   * Returns a principal for which `nodeFor` also serves the databases of the fleet's other clusters.
   * @param credential undefined if the client was admitted without one
   */
  relayed(principal: Principal, protocol: string, credential: Credential | undefined): Principal {
    if (this.#relay === undefined) return principal;
    return { ...principal, credential: credential ?? this.#relay.anonymous(protocol) };
  }

  /**
   * Authenticates a client. Valid tokens are cached, so a long-lived response can call this repeatedly to detect
   * an expired or revoked token, or a withdrawn key.
   * @param token undefined if the client sent none
   * @throws NodeError unauthorized, whose message never contains the token
   */
  admit(token: string | undefined): Principal | Promise<Principal> {
    if (this.#admin === undefined) return ADMIN;
    if (token === undefined) {
      throw new NodeError(
        "unauthorized",
        "Cannot serve the request without a token: send the header authorization: Bearer TOKEN",
      );
    }
    const digest = this.#digests.get(token) ?? digestOf(token);
    if (this.#admin.digests.some((admin) => isSame(digest, admin))) {
      this.#digests.set(token, digest);
      return ADMIN;
    }
    const id = idOf(token);
    if (id !== undefined) return this.#admit(token, digest, id);
    // A provider's token never reaches `#signed`, where an `id` or `p` claim would permit SQL.
    const verifier = this.#signed === undefined || this.#provider?.isIssuerOf(token)
      ? this.#provider
      : this.#signed;
    if (verifier !== undefined && token.startsWith("ey")) return verifier.verify(token);
    throw wrongToken();
  }

  /** Like `admit`, but for protocols that end users may not use. */
  async admitProgram(token: string | undefined): Promise<Principal> {
    const principal = await this.admit(token);
    rejectEndUser(principal, "use this protocol");
    return principal;
  }

  /**
   * Looks up credentials for challenge-response protocols, in which the token itself is never sent.
   *
   * @param user a token ID or `admin`
   * @returns undefined if there is no such user
   */
  async passwordOf(user: string): Promise<Secrets | undefined> {
    return isAccount(user) ? undefined : await this.secretsOf(user);
  }

  /** Like `passwordOf`, but also for the ID of a MySQL account. The result is synchronous if it is cached. */
  secretsOf(id: string): MaybePromise<Secrets | undefined> {
    if (id === ADMIN.id) return this.#admin && { digests: this.#admin.digests, principal: ADMIN };
    return andThen(
      this.tokens.find(id),
      (token) => token && { digests: [token.digest], principal: principalOf(token) },
    );
  }

  /** Returns the node, restricted to the principal's permissions. */
  nodeFor(principal: Principal): NodeService {
    return this.#restricted(
      (principal.credential && this.#relay?.nodeFor(principal)) ?? this.#node,
      principal,
    );
  }

  /** Like `nodeFor`, for the calls that copy or replace a database. See `keepingMeaning`. */
  copyingNodeFor(principal: Principal): NodeService {
    return this.#restricted(this.#copying, principal);
  }

  #restricted(whole: NodeService, principal: Principal): NodeService {
    if (principal.id === ADMIN.id) return whole;
    const subject = endUserOf(principal);
    const stored = this.#storedOf(principal);
    const checkToken = () => this.confirm(principal, stored);
    if (subject === undefined) return grantedNode(whole, principal, checkToken, undefined, stored);
    const node = this.#userCalls.limit(this.#tenants.nodeFor(principal), subject);
    return grantedNode(node, principal, checkToken, (module, database) => {
      const reason = this.#provider?.rules.explain(principal, module, database);
      if (reason !== undefined) {
        this.#events?.event("call_forbidden", { user: subject, module, database, reason });
      }
      return reason;
    });
  }

  /**
   * Returns undefined without `--fleet`.
   * @param principal a result of `relayed`
   */
  fleetFor(principal: Principal): FleetAccess | undefined {
    return this.#relay?.fleetFor(principal, this);
  }

  /** Returns the claim through which end users can select a live database with this name, if there is one. */
  claimFor(database: string): string | undefined {
    return this.#provider?.rules.claimFor(database);
  }

  #admit(token: string, digest: Uint8Array, id: string): Principal | Promise<Principal> {
    const judge = (kept: KeptToken | undefined): Principal | Promise<Principal> => {
      if (kept === undefined && this.#node.hasFleetStore()) return this.#rejectUnknown();
      if (kept === undefined && this.#node.mayAwaitRestore()) return this.#rejectBeforeRestore(id);
      if (kept === undefined || !isSame(digest, kept.digest)) throw wrongToken();
      this.#digests.set(token, digest);
      return principalOf(kept);
    };
    const kept = this.tokens.find(id);
    return kept instanceof Promise ? kept.then(judge) : judge(kept);
  }

  /** A restore brings the tokens back last. Until then, clients and workers must keep retrying. */
  async #rejectBeforeRestore(id: string): Promise<never> {
    const tokens = await this.tokens.list();
    // The restore may have brought this token back since it was looked up.
    if (tokens.length > 0 && !tokens.some((token) => token.id === id)) throw wrongToken();
    throw new NodeError(
      "archive_failed",
      "Cannot check the token: this cluster has no tokens, and has not yet taken over its archive; " +
        "try again after its restore, which walraft status shows",
    );
  }

  async #rejectUnknown(): Promise<never> {
    await this.requireAllTokens();
    if (ownState(await this.#node.fleetView("stale")) !== "left") throw wrongToken();
    throw new NodeError(
      "unauthorized",
      `${wrongToken().message}, or was created elsewhere after this cluster left its fleet; connect to another cluster`,
    );
  }

  /**
   * Call before rejecting a credential. A cluster that is joining its fleet or being restored lacks some tokens.
   * @throws NodeError fleet_unavailable
   */
  async requireAllTokens(): Promise<void> {
    const view = await this.#node.fleetView("stale");
    const isJoining = ownState(view) === "joining";
    if (!isJoining && !view?.isRestoring) return;
    throw new NodeError(
      "fleet_unavailable",
      `Cannot check the token: cluster ${view!.cluster} is ${
        isJoining ? "joining its fleet" : "being restored"
      }; try again later`,
    );
  }

  /**
   * Checks that a principal's token is still valid, and updates its grants, since a connection may outlive both.
   *
   * @throws NodeError unauthorized if the token has expired or was revoked
   */
  confirm(
    principal: Principal,
    stored: StoredCredential | undefined = this.#storedOf(principal),
  ): void | Promise<void> {
    if ((principal.expiresMs ?? Infinity) <= this.#clock.wallMs()) throw wrongToken();
    return stored?.check();
  }

  /** Like `confirm`, but also sees the changes that this node lacks. Call it before using `tokens` for a client. */
  async confirmCurrent(principal: Principal): Promise<void> {
    await (this.#storedOf(principal)?.checkCurrent() ?? this.confirm(principal));
  }

  #storedOf(principal: Principal): StoredCredential | undefined {
    const { id } = principal;
    return id === undefined || id === ADMIN.id
      ? undefined
      : new StoredCredential(id, principal, this.#credentials);
  }
}
