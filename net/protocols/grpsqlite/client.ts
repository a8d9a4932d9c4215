import type { LogIndex, Milliseconds } from "../../../core/base/ids.ts";
import type { Clock } from "../../../core/base/ports.ts";
import { RecentMap } from "../../../core/base/recent_map.ts";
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

/** Databases that one client can have mounted to write. */
const MOUNTS_MAX = 8;

/** What one client has open here. */
export class Client {
  usedMs: Milliseconds;
  readonly #from: string;
  readonly #principal: Principal;
  readonly #writers: PageWriters;
  readonly #views: OpenViews;
  /** By lease. */
  readonly #mounts = new RecentMap<string, Mount>(MOUNTS_MAX);

  /**
   * @param from its address
   * @param node as the principal may use it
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

  /** Undefined where the mount has ended, or was never there. */
  mountOf(lease: string): Mount | undefined {
    return this.#mounts.get(lease);
  }

  /** A client that has mounted the database to write sees its own last commit, others the moment that they name, or now. */
  async view(database: string, lease: string, at: LogIndex | undefined): Promise<FileAtPointInTime> {
    const index = lease === "" ? at : await this.mustHaveMount(lease).settledIndex();
    return await this.#views.open(database, index);
  }

  /** @throws GrpcError: the client may remember pages that others have changed */
  mustHaveMount(lease: string): Mount {
    const mount = this.#mounts.get(lease);
    if (mount === undefined) throw leaseLost();
    mount.mustBeKept();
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

/** SQLite is given a path; its last part is the name of the database. */
export function databaseOf(path: string): string {
  return path.slice(path.lastIndexOf("/") + 1);
}
