import type { LogIndex, Milliseconds } from "../../../core/base/ids.ts";
import type { Clock } from "../../../core/base/ports.ts";
import { RecentMap } from "../../../core/base/collections/recent_map.ts";
import type { Pages } from "../../../core/service/pages.ts";
import { ADMIN, type Principal } from "../../common/principal.ts";
import { Claim, leaseLost } from "./claim.ts";
import { type FileAtPointInTime, OpenViews } from "./open_views.ts";
import type { PageWriters } from "./page_writers.ts";

/** Objects that all clients share. */
export interface ClientDeps {
  readonly clock: Pick<Clock, "nowMs">;
  readonly writers: PageWriters;
}

/** Maximum number of databases that one client can claim for writing. */
const CLAIMS_MAX = 8;

/** The claims and read views that one client has open on this node. */
export class PagesClient {
  usedMs: Milliseconds;
  readonly #from: string;
  readonly #principal: Principal;
  readonly #writers: PageWriters;
  readonly #views: OpenViews;
  /** Keyed by lease ID. */
  readonly #claims = new RecentMap<string, Claim>(CLAIMS_MAX);

  /**
   * @param from the client's address
   * @param node the node service, restricted to the principal's permissions
   */
  constructor(from: string, principal: Principal, node: Pages, { clock, writers }: ClientDeps) {
    this.#from = from;
    this.#principal = principal;
    this.#writers = writers;
    this.#views = new OpenViews(node, clock);
    this.usedMs = clock.nowMs();
  }

  async claim(database: string): Promise<Claim> {
    const { id } = this.#principal;
    const shown = id === undefined || id === ADMIN.id ? "" : ` with the token ${id}`;
    const holder = `a program at ${this.#from}${shown}`;
    const principal = JSON.stringify(this.#principal);
    const claim = await Claim.open({ database, holder, principal }, this.#writers);
    void this.#claims.set(claim.lease, claim)?.close();
    return claim;
  }

  /** Returns undefined if the lease is unknown or was released. */
  claimOf(lease: string): Claim | undefined {
    return this.#claims.get(lease);
  }

  /**
   * Opens a read view. A client that holds a lease reads the state after its own last commit. Other clients
   * read at log index `at`, or read the latest state if `at` is undefined.
   */
  async view(database: string, lease: string, at: LogIndex | undefined): Promise<FileAtPointInTime> {
    const index = lease === "" ? at : await this.requireClaim(lease).settledIndex();
    return await this.#views.open(database, index);
  }

  /** @throws GrpcError if the lease was lost, because the client's cached pages may be stale */
  requireClaim(lease: string): Claim {
    const claim = this.#claims.get(lease);
    if (claim === undefined) throw leaseLost();
    claim.requireRetained();
    return claim;
  }

  async release(lease: string): Promise<void> {
    const claim = this.#claims.get(lease);
    this.#claims.delete(lease);
    await claim?.close();
  }

  closeIdle(nowMs: Milliseconds): void {
    this.#views.closeIdle(nowMs);
  }

  close(): void {
    this.#views.close();
    for (const claim of this.#claims.values()) void claim.close();
  }
}

/** Returns the database name, which is the last component of the path given to SQLite. */
export function databaseOf(path: string): string {
  return path.slice(path.lastIndexOf("/") + 1);
}
