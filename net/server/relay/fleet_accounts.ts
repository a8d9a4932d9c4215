import { NodeError } from "../../../core/base/errors.ts";
import type { Clock } from "../../../core/base/ports.ts";
import { accountDifferences, type TokenRow } from "../../../core/base/tables/token_table.ts";
import { type FleetView, otherClusters, ownState } from "../../../core/service/fleet.ts";
import type { Principal } from "../../common/principal.ts";
import type { AccountChanges } from "../access/fleet_access.ts";
import { digestOf, type KeptToken, sha256, type Tokens, toToken, toTokenRow } from "../access/tokens.ts";
import { isCopied, noteAfterPasswordChange, noteOfCopy, wasCreatedWith } from "./copied_accounts.ts";
import { missedText, type OtherClusters } from "./other_clusters.ts";

interface FleetAccountsDeps {
  readonly tokens: Tokens;
  readonly clusters: Pick<OtherClusters, "call">;
  readonly clock: Clock;
  readonly client: Principal;
}

/** An account in each cluster that responded, or null where it does not exist. */
type Copies = ReadonlyMap<string, TokenRow | null>;
type Change = (account: KeptToken) => KeptToken;

/** An attempt fails only if another one succeeds, so this many statements can change one account concurrently. */
const SWAPS_MAX = 100;

/** Applies one statement's change to each cluster's own copy of an account. No copy ever overwrites another. */
export class FleetAccounts implements AccountChanges {
  readonly #deps: FleetAccountsDeps;
  readonly #own: string;
  readonly #hasLeft: boolean;
  readonly #warnings = new Set<string>();
  readonly #missed = new Map<string, unknown>();
  #others: readonly string[];
  #effect = "the statement was applied in the other clusters";

  constructor(view: FleetView, deps: FleetAccountsDeps) {
    this.#deps = deps;
    this.#own = view.cluster;
    this.#hasLeft = ownState(view) === "left";
    this.#others = otherClusters(view);
  }

  async find(id: string): Promise<KeptToken | undefined> {
    const row = await this.#read(this.#own, id) ?? existing(await this.#copiesOf(id))[0];
    return row && toToken(row);
  }

  async create(account: Omit<KeptToken, "createdMs">, hasPassword: boolean): Promise<boolean> {
    const { id } = account;
    const { clock, tokens } = this.#deps;
    const copies = await this.#copiesOf(id);
    const rows = existing(copies);
    const hasOtherPassword = ({ digest }: KeptToken): boolean =>
      hasPassword && digest.toHex() !== account.digest.toHex();
    const row = toTokenRow({ ...account, createdMs: clock.wallMs() });
    if (rows.length === 0) {
      if (!await tokens.swapAccount(null, row)) return false;
      await this.#apply(id, new Map([...copies, [this.#own, row]]), row, (copy) => {
        if (hasOtherPassword(copy)) {
          throw new Error("another client has just created the user with another password");
        }
        return copy;
      });
      return true;
    }
    const own = copies.get(this.#own);
    if (own && hasOtherPassword(toToken(own)) && wasCreatedWith(toToken(own), account.digest)) {
      this.#warnings.add(`User ${id} was created in another cluster, and keeps its newer password`);
      return true;
    }
    const isUnfinished = rows.length < copies.size || this.#missed.size > 0;
    const isRepeated = own && isCopied(toToken(own));
    if (rows.map(toToken).some(hasOtherPassword) || !(isUnfinished || isRepeated)) return false;
    // The statement's own row has no privileges, so it cannot restore a revoked one.
    const model = this.#missed.size > 0 ? undefined : this.#modelOf(copies) ?? row;
    await this.#apply(id, copies, model, (copy) => copy);
    return Boolean(own ?? model);
  }

  async update(id: string, change: Change): Promise<void> {
    const copies = await this.#copiesOf(id);
    await this.#apply(id, copies, this.#modelOf(copies, change), change);
  }

  async setPassword(id: string, password: string): Promise<void> {
    const { client } = this.#deps;
    const isOwn = client.credential?.kind === "password" && id === client.id;
    if (isOwn) {
      // With two passwords, the user could not authenticate everywhere to repeat the statement.
      await this.#copiesOf(id);
      if (this.#missed.size > 0) {
        this.#effect = "your password was not changed";
        return;
      }
    }
    await this.update(id, (account) => ({
      ...account,
      digest: digestOf(password),
      note: noteAfterPasswordChange(account),
    }));
    // As in MySQL, the connection outlives its password. A cluster that was skipped still has the old one.
    if (isOwn && this.#missed.size === 0) {
      Object.assign(client.credential!, { hash: sha256(password).toHex() });
    }
  }

  finish(): string[] {
    if (this.#missed.size === 0) return [...this.#warnings].sort();
    const message = `Cannot change the user in ${missedText(this.#missed)}`;
    throw new NodeError(
      "fleet_unavailable",
      `${message}; ${this.#effect}; run the statement again to finish`,
    );
  }

  /** Returns the copy for the clusters that lack the account, unless that would be a choice between copies. */
  #modelOf(copies: Copies, change: Change = (account) => account): TokenRow | undefined {
    if (this.#missed.size > 0 || this.#deps.client.role !== "admin") return undefined;
    const current = new Map(copies);
    // A cluster that has left no longer receives the fleet's revocations.
    if (this.#hasLeft) current.delete(this.#own);
    const rows = existing(current).map((row) => toTokenRow(change(toToken(row))));
    return accountDifferences(rows).length === 0 ? rows[0] : undefined;
  }

  async #apply(id: string, copies: Copies, model: TokenRow | undefined, change: Change): Promise<void> {
    await this.#inEach(async (cluster) => {
      let before = copies.get(cluster) ?? null;
      for (let count = 0; count < SWAPS_MAX; count++) {
        const after = before === null
          ? model && this.#copyFor(cluster, model)
          : toTokenRow(change(toToken(before)));
        if (after === undefined) {
          this.#warnings.add(
            `The statement skipped cluster ${cluster}, which lacks user ${id}; run CREATE USER and GRANT again to add it`,
          );
          return;
        }
        if (before !== null && accountDifferences([before, after]).length === 0) return;
        if (await this.#swap(cluster, before, after)) return;
        before = await this.#read(cluster, id);
        if (before === null) {
          throw new Error(`it has revoked that user; run walraft token revoke ${id} first`);
        }
      }
      throw new Error("other clients keep changing that user");
    });
    // A cluster that is still not listed now will copy the result when it joins.
    const others = await this.#deps.tokens.otherClusters();
    if (others.every((name) => this.#others.includes(name))) return;
    this.#others = others;
    await this.update(id, change);
  }

  #copyFor(cluster: string, model: TokenRow): TokenRow {
    const account = toToken(model);
    return toTokenRow({ ...account, note: noteOfCopy(account, cluster !== this.#own) });
  }

  async #copiesOf(id: string): Promise<Copies> {
    const copies = new Map<string, TokenRow | null>();
    await this.#inEach(async (cluster) => void copies.set(cluster, await this.#read(cluster, id)));
    return copies;
  }

  /** Skips the clusters that have already failed during this statement. */
  async #inEach(work: (cluster: string) => Promise<void>): Promise<void> {
    const clusters = [this.#own, ...this.#others].filter((name) => !this.#missed.has(name));
    await Promise.all(
      clusters.map((name) => work(name).catch((error) => this.#missed.set(name, error))),
    );
  }

  #read(cluster: string, id: string): Promise<TokenRow | null> {
    const { clusters, tokens } = this.#deps;
    return cluster === this.#own ? tokens.accountRow(id) : clusters.call(cluster, "account", { id });
  }

  #swap(cluster: string, before: TokenRow | null, after: TokenRow): Promise<boolean> {
    const { client, clusters, tokens } = this.#deps;
    if (cluster === this.#own) return tokens.swapAccount(before, after);
    // A call without a credential would be mistaken for one that the cluster does not know.
    if (client.credential === undefined) throw new Error("your password has changed; reconnect");
    return clusters.call(cluster, "swap_account", { before, after }, client.credential);
  }
}

function existing(copies: Copies): TokenRow[] {
  return [...copies.values()].filter((row) => row !== null);
}
