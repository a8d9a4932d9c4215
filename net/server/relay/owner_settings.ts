import type { StoredChange } from "../../../core/base/tables/compatibility_table.ts";
import type { MaybePromise } from "../../../core/base/async/maybe_promise.ts";
import { RecentMap } from "../../../core/base/collections/recent_map.ts";
import { NodeError } from "../../../core/base/errors.ts";
import { databaseMoved } from "../../../core/base/failures/move_errors.ts";
import type { Milliseconds } from "../../../core/base/ids.ts";
import type { RemoteCompatibility } from "../sessions/compatibility.ts";
import type { RelayedCallsDeps } from "./relayed_calls.ts";

interface Known {
  /** Undefined if no other cluster has the database. */
  settings?: StoredChange | undefined;
  untilMs: Milliseconds;
  reading?: Promise<void> | undefined;
}

/** How long the settings are cached, as on a spare. A statement also waits this long to locate its database. */
const KNOWN_MS = 1_000;
const KNOWN_MAX = 10_000;

/** The compatibility settings of other clusters' databases. They are set in the owner, but apply to sessions here. */
export class OwnerSettings implements RemoteCompatibility {
  readonly #deps: RelayedCallsDeps;
  readonly #known = new RecentMap<string, Known>(KNOWN_MAX);

  constructor(deps: RelayedCallsDeps) {
    this.#deps = deps;
  }

  get(database: string): StoredChange | undefined {
    return this.#known.get(database)?.settings;
  }

  refresh(database: string): MaybePromise<void> {
    const { node, clock } = this.#deps;
    if (node.changeIndex(database) > 0) return void this.#known.delete(database);
    const known = this.#known.get(database) ?? { untilMs: -Infinity };
    if (clock.nowMs() < known.untilMs) return;
    this.#known.set(database, known);
    return known.reading ??= this.#read(database, known).finally(() => known.reading = undefined);
  }

  async #read(database: string, known: Known): Promise<void> {
    const { node, routes, clock } = this.#deps;
    try {
      known.settings = await routes.follow(database, async () => {
        const route = routes.of(database);
        if (route !== undefined) {
          return await routes.send(route, { method: "settings", request: { database }, timeoutMs: KNOWN_MS });
        }
        const location = await node.locate(database, KNOWN_MS);
        if (location.state === "away") throw databaseMoved(database, location.cluster);
      });
    } catch (error) {
      // The previous settings stay. If the statement needs the owner, it reports the failure.
      if (!(error instanceof NodeError)) throw error;
    }
    known.untilMs = clock.nowMs() + KNOWN_MS;
  }
}
