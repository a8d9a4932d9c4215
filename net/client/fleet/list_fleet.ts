/** Lists the databases of all clusters in a fleet. */
import { twoCopiesText } from "../../../core/base/failures/move_errors.ts";
import { mayHaveDatabases, type MovedName } from "../../../core/base/names/moved_names.ts";
import type { NameRange } from "../../../core/base/names/name_range.ts";
import type { Json } from "../calls/attempt.ts";
import type { CallRunner } from "../calls/call_runner.ts";
import type { ClusterLink } from "../calls/cluster_link.ts";
import { type DatabaseInfo, toDatabaseInfo, toDatabaseInfos } from "../cluster/cluster_types.ts";
import { SETTINGS_DATABASE } from "../database_patterns.ts";
import { amended, isWalraftError, WalraftError } from "../walraft_error.ts";
import { type CallLimits, fixedLimits } from "../calls/call_limits.ts";

/** One cluster's part of a page. */
interface Part {
  readonly databases: readonly DatabaseInfo[];
  /** The names that have moved to or from the cluster, or are moving. */
  readonly moved: readonly MovedName[];
}

/** The maximum number of concurrent requests for single databases. */
const LOOKUPS_MAX = 16;
/** Many moved names may have no database, so small pages of them would cost many requests. */
const MOVED_PAGE_MIN = 10_000;
/** How long a stale listing waits for a leader. */
const LEADER_MS_MAX = 2_000;

export function listQuery(range: NameRange, isStale = false): string {
  const given = Object.entries({ level: isStale ? "stale" : undefined, ...range })
    .flatMap(([name, value]) => value === undefined ? [] : [`${name}=${encodeURIComponent(value)}`]);
  return given.length === 0 ? "" : `?${given.join("&")}`;
}

/**
 * The clusters respond at different times, so a database that moves can be in two of their lists, or in none. Each
 * cluster is therefore asked for its moved names afterward, and such a database is looked up by name.
 */
export class FleetListing {
  readonly #runner: CallRunner;
  readonly #isStale: boolean;
  readonly #signal: AbortSignal | undefined;
  readonly #deadlineMs: number;
  readonly #ownTimeoutMs: number | undefined;

  constructor(runner: CallRunner, isStale: boolean, { timeoutMs, ownTimeoutMs, signal }: CallLimits) {
    this.#runner = runner;
    this.#isStale = isStale;
    this.#signal = signal;
    this.#ownTimeoutMs = ownTimeoutMs;
    this.#deadlineMs = runner.runtime.nowMs() + timeoutMs;
  }

  /** @throws WalraftError if a cluster is unavailable or being restored, or a database in the range is lost or has two owners */
  async list({ prefix, after, limit }: NameRange): Promise<DatabaseInfo[]> {
    const { clusters, left } = await this.#clusters();
    let found: DatabaseInfo[] = [];
    do {
      const range = { prefix, after, limit };
      const parts = await Promise.all(clusters.map(([name, cluster]) => this.#partOf(name, cluster, range)));
      // A full list may continue, so the page is complete only up to the earliest end of such a list.
      after = parts.flatMap((
        { databases, moved },
      ) => [...endIfFull(databases, limit), ...endIfFull(moved, movedLimit(limit))]).sort()[0];
      const names = new Set([
        ...parts.flatMap(({ databases }) => databases.map(({ name }) => name)),
        ...mayHaveDatabases(parts.flatMap(({ moved }) => moved), left),
      ]);
      const page = [...names].filter((name) => after === undefined || name <= after).sort();
      found = found.concat(await this.#describeAll(page, parts));
    } while (after !== undefined && found.length < limit!);
    return found.slice(0, limit);
  }

  async #clusters(): Promise<{ clusters: [string, ClusterLink][]; left: string[] }> {
    const fleet = await this.#runner.router.readFleet(this.#isStale ? "stale" : "linearizable", this.#limits);
    return {
      clusters: fleet!.clusters.filter(({ state }) => state !== "left")
        .map(({ name }) => [name, this.#runner.router.routes.named(name) ?? changed(name)]),
      left: fleet!.clusters.filter(({ state }) => state === "left").map(({ name }) => name),
    };
  }

  async #partOf(name: string, cluster: ClusterLink, range: NameRange): Promise<Part> {
    const { routes } = this.#runner.router;
    try {
      const listed = toDatabaseInfos(
        await this.#read(`/v1/databases${listQuery(range, this.#isStale)}`, cluster),
      );
      const moved = await this.#movedNames(cluster, range);
      for (const each of listed) if (each.name !== SETTINGS_DATABASE) routes.set(each.name, name);
      return { databases: listed.map((each) => ({ ...each, cluster: name })), moved };
    } catch (thrown) {
      const error = thrown as WalraftError;
      throw amended(error, { message: `Cannot list the databases of cluster ${name}: ${error.message}` });
    }
  }

  async #movedNames(cluster: ClusterLink, range: NameRange): Promise<MovedName[]> {
    const path = `/v1/fleet/moved${listQuery({ ...range, limit: movedLimit(range.limit) })}`;
    if (!this.#isStale) return toMovedNames(await this.#read(path, cluster));
    // This needs a leader, and a stale listing must work without one.
    return await this.#read(path, cluster, LEADER_MS_MAX).then(
      toMovedNames,
      (error) => isWalraftError(error, "fleet_unavailable") ? Promise.reject(error) : [],
    );
  }

  async #describeAll(names: readonly string[], parts: readonly Part[]): Promise<DatabaseInfo[]> {
    const { routes } = this.#runner.router;
    const copies = new Map<string, DatabaseInfo[]>();
    for (const found of parts.flatMap(({ databases }) => databases)) {
      // Every cluster has its own settings database, and the client's calls reach only the home cluster's.
      if (found.name === SETTINGS_DATABASE && routes.named(found.cluster!) !== routes.home) continue;
      copies.set(found.name, [...copies.get(found.name) ?? [], found]);
    }
    const listed = new Map<string, DatabaseInfo | undefined>();
    for (const [name, found] of copies) {
      if (found.length === 1 || this.#isStale) listed.set(name, found.at(-1));
    }
    const unsure = names.filter((name) => !listed.has(name) && name !== SETTINGS_DATABASE);
    while (unsure.length > 0) {
      await Promise.all(
        unsure.splice(0, LOOKUPS_MAX).map(async (name) => {
          await this.#requireOneOwner(name, copies.get(name)?.map(({ cluster }) => cluster!) ?? []);
          listed.set(name, await this.#describe(name));
        }),
      );
    }
    return names.flatMap((name) => listed.get(name) ?? []);
  }

  /** A database that moves is in one cluster at a time, so no other may serve it during one stay in the first. */
  async #requireOneOwner(name: string, clusters: readonly string[]): Promise<void> {
    const path = `/v1/databases/${encodeURIComponent(name)}`;
    const ask = (cluster: string, route = ""): Promise<Json | undefined> =>
      this.#read(path + route, this.#runner.router.routes.named(cluster) ?? changed(cluster)).catch(
        (error) => {
          if (isWalraftError(error, "database_moved") || isWalraftError(error, "database_not_found")) {
            return undefined;
          }
          throw error;
        },
      );
    for (const [at, first] of clusters.entries()) {
      for (const second of clusters.slice(at + 1)) {
        const stay = JSON.stringify(await ask(first, "/location"));
        if (!await ask(first) || !await ask(second)) continue;
        if (JSON.stringify(await ask(first, "/location")) !== stay) continue;
        const message = twoCopiesText(name, [first, second]);
        throw new WalraftError({ code: "data_damaged", message, retry: "never", mayHaveCommitted: false });
      }
    }
  }

  /** Returns undefined if the database was dropped. */
  async #describe(name: string): Promise<DatabaseInfo | undefined> {
    try {
      const info = toDatabaseInfo(await this.#read(`/v1/databases/${encodeURIComponent(name)}`));
      return { ...info, cluster: this.#runner.router.routes.nameOf(name) };
    } catch (error) {
      if (isWalraftError(error, "database_not_found")) return undefined;
      throw error;
    }
  }

  #read(path: string, cluster?: ClusterLink, timeoutMsMax = Infinity): Promise<Json> {
    const purpose = this.#isStale ? "any" : "leader";
    const call = { method: "GET", path, isWrite: false, repeat: "always", purpose } as const;
    const { timeoutMs, signal } = this.#limits;
    const limits = { timeoutMs: Math.min(timeoutMs, timeoutMsMax), ownTimeoutMs: this.#ownTimeoutMs, signal };
    return this.#runner.run({ ...call, cluster, isScoped: cluster !== undefined, ...limits });
  }

  get #limits(): CallLimits {
    return fixedLimits(Math.ceil(this.#deadlineMs - this.#runner.runtime.nowMs()), this.#signal);
  }
}

function movedLimit(limit: number | undefined): number | undefined {
  return limit && Math.max(limit, MOVED_PAGE_MIN);
}

function endIfFull(list: readonly { readonly name: string }[], limit: number | undefined): string[] {
  return list.length === limit ? [list.at(-1)!.name] : [];
}

function toMovedNames({ names, details }: Json): MovedName[] {
  return details as MovedName[] | undefined ?? (names as string[]).map((name) => ({ name }));
}

/** A concurrent call has read a newer list of clusters. */
function changed(name: string): never {
  const message = `Cannot list the databases: cluster ${name} has just left the fleet or changed; try again`;
  throw new WalraftError({ code: "fleet_unavailable", message, retry: "safe", mayHaveCommitted: false });
}
