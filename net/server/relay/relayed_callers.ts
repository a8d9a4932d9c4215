import { andThen, type MaybePromise } from "../../../core/base/async/maybe_promise.ts";
import { RecentMap } from "../../../core/base/collections/recent_map.ts";
import { NodeError } from "../../../core/base/errors.ts";
import { ADMIN, type Credential, type Principal } from "../../common/principal.ts";
import type { Access } from "../access/access.ts";
import { rejectEndUser } from "../access/end_users.ts";
import { isSame, sha256 } from "../access/tokens.ts";

/** The protocols that a node serves without authentication. `local` means only to programs on its own machine. */
export type OpenPorts = ReadonlyMap<string, "local" | "any">;

export interface CallerDeps {
  readonly access: Access;
  readonly openPorts: OpenPorts;
  /** Returns the name in a client certificate, if this node's `--tls-ca` trusts the chain. */
  readonly certificateName: (chain: string) => string | undefined;
}

/** Hashing a password for every call would cost as much as a short query. */
const DIGESTS_MAX = 10_000;

/** Authenticates the clients of other clusters against this cluster's own tokens, accounts, keys and CA. */
export class RelayedCallers {
  readonly #deps: CallerDeps;
  readonly #digests = new RecentMap<string, Uint8Array>(DIGESTS_MAX);

  constructor(deps: CallerDeps) {
    this.#deps = deps;
  }

  /**
   * Returns a principal without a credential, whose calls are therefore never relayed again.
   * @param isLocalLink whether the relaying node runs on this machine
   * @throws NodeError unauthorized
   */
  admit(credential: Credential | undefined, isLocalLink: boolean): MaybePromise<Principal> {
    const { access, openPorts, certificateName } = this.#deps;
    switch (credential?.kind) {
      case "token":
        // Without authentication, `Access` would accept any token from any machine.
        if (access.isOpen) throw rejection("has no tokens");
        return andThen(access.admit(credential.token), (principal) => {
          rejectEndUser(principal, "use this protocol");
          return principal;
        });
      case "password":
        return this.#admitPassword(credential.id, credential.hash);
      case "certificate": {
        const name = certificateName(credential.chain);
        if (name === undefined) {
          throw rejection("does not trust the client's certificate; check its --tls-ca");
        }
        if (access.isOpen) return ADMIN;
        return access.passwordOf(name).then((found) =>
          found?.principal ?? this.#rejectUnknown(`has no token ${name}`)
        );
      }
      case "none": {
        const reach = openPorts.get(credential.protocol);
        if (reach === "any" || (reach === "local" && credential.isLocal === true && isLocalLink)) {
          return ADMIN;
        }
        throw rejection(`would not accept this ${credential.protocol} client without authentication`);
      }
      default:
        throw rejection("received no credential");
    }
  }

  #admitPassword(id: string, hash: string): MaybePromise<Principal> {
    const digest = this.#digests.get(hash) ?? sha256(Uint8Array.fromHex(hash));
    return andThen(this.#deps.access.secretsOf(id), (found) => {
      if (found?.digests.some((each) => isSame(each, digest)) !== true) {
        return this.#rejectUnknown(
          `has no user ${id} with this password; reconnect if it has changed, or set it again with ALTER USER`,
        );
      }
      this.#digests.set(hash, digest);
      return found.principal;
    });
  }

  async #rejectUnknown(problem: string): Promise<never> {
    await this.#deps.access.requireAllTokens();
    throw rejection(problem);
  }
}

function rejection(problem: string): NodeError {
  return new NodeError("unauthorized", `that cluster ${problem}`);
}
