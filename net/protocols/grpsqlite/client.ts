import type { LogIndex, Milliseconds } from "../../../core/base/ids.ts";
import type { Clock } from "../../../core/base/ports.ts";
import { RecentMap } from "../../../core/base/collections/recent_map.ts";
import type { Pages } from "../../../core/service/pages.ts";
import { ADMIN, type Principal } from "../../common/principal.ts";
import { leaseLost, Mount } from "./mount.ts";
import { type FileAtPointInTime, OpenViews } from "./open_views.ts";
import type { PageWriters } from "./page_writers.ts";

/** Objects that all clients share. */
export interface ClientDeps {
  readonly clock: Pick<Clock, "nowMs">;
  readonly writers: PageWriters;
}

/** Maximum number of databases that one client can mount for writing. */
const MOUNTS_MAX = 8;

/** The mounts and read views that one client has open on this node. */
export class MountClient {
  usedMs: Milliseconds;
  readonly #from: string;
  readonly #principal: Principal;
  readonly #writers: PageWriters;
  readonly #views: OpenViews;
  /** Keyed by lease ID. */
  readonly #mounts = new RecentMap<string, Mount>(MOUNTS_MAX);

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

  async mount(database: string): Promise<Mount> {
    const { id } = this.#principal;
    const shown = id === undefined || id === ADMIN.id ? "" : ` with the token ${id}`;
    const holder = `a program at ${this.#from}${shown}`;
    const principal = JSON.stringify(this.#principal);
    const mount = await Mount.open({ database, holder, principal }, this.#writers);
    void this.#mounts.set(mount.lease, mount)?.close();
    return mount;
  }

  /** Returns undefined if the lease is unknown or was released. */
  mountOf(lease: string): Mount | undefined {
    return this.#mounts.get(lease);
  }

  /**
   * Opens a read view. A client that holds a lease reads the state after its own last commit. Other clients
   * read at log index `at`, or read the latest state if `at` is undefined.
   */
  async view(database: string, lease: string, at: LogIndex | undefined): Promise<FileAtPointInTime> {
    const index = lease === "" ? at : await this.requireMount(lease).settledIndex();
    return await this.#views.open(database, index);
  }

  /** @throws GrpcError if the lease was lost, because the client's cached pages may be stale */
  requireMount(lease: string): Mount {
    const mount = this.#mounts.get(lease);
    if (mount === undefined) throw leaseLost();
    mount.requireRetained();
    return mount;
  }

  async unmount(lease: string): Promise<void> {
    const mount = this.#mounts.get(lease);
    this.#mounts.delete(lease);
    await mount?.close();
  }

  closeIdle(nowMs: Milliseconds): void {
    this.#views.closeIdle(nowMs);
  }

  close(): void {
    this.#views.close();
    for (const mount of this.#mounts.values()) void mount.close();
  }
}

/** Returns the database name, which is the last component of the path given to SQLite. */
export function databaseOf(path: string): string {
  return path.slice(path.lastIndexOf("/") + 1);
}
