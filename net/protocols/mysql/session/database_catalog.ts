import { NodeError } from "../../../../core/base/errors.ts";
import type { Databases } from "../../../../core/service/databases.ts";
import { type Fleet, otherClusters, ownState } from "../../../../core/service/fleet.ts";
import type { SqlParameter } from "../../../../core/sql/values.ts";
import type { Principal } from "../../../common/principal.ts";
import { type FleetAccess, type FleetNames, isVisible } from "../../../server/access/fleet_access.ts";
import { indirectSchemas, mentionedSchemas, resembles, spells } from "../sql/indirect_schemas.ts";
import { comparedSchemas, schemasOf, schemataOf } from "../sql/schema_condition.ts";
import { hasOpenBranch } from "../sql/schema_limits.ts";
import { isSystemSchema, SYSTEM_SCHEMAS } from "../sql/server_tables.ts";
import type { Warning } from "../values/assignment.ts";
import { DATABASE_DEFAULT, NO_DATABASE } from "./default_database.ts";

export interface CatalogDeps {
  readonly node: Databases & Pick<Fleet, "fleetView" | "hasFleetStore">;
  readonly fleet?: FleetAccess | undefined;
  readonly principal: Principal;
}

export interface CatalogQuery {
  /** A query on `information_schema`. */
  readonly text: string;
  readonly parameters: readonly SqlParameter[];
  /** The databases in which the query may run. */
  readonly used: readonly string[];
  /** Whether it asks for the schema of every database that its conditions allow. */
  readonly readsEach: boolean;
}

export interface Catalog {
  /** The databases that the query can match, and possibly others, in order. */
  readonly databases: readonly string[];
  /** The databases of which the query may use only the names. */
  readonly unreadable?: FleetNames["unreadable"];
  readonly warnings?: readonly Warning[];
}

/** Beyond this many names, a listing is cheaper than asking each name's owner. */
const NAMED_MAX = 16;
/** Reading a schema takes a few milliseconds. Beyond this many databases, a query skips those that it cannot match. */
const UNFILTERED_MAX = 200;

/** Lists this cluster's databases. A cluster that has left its fleet has none. */
export async function ownDatabases(node: CatalogDeps["node"]): Promise<string[]> {
  if (node.hasFleetStore() && ownState(await node.fleetView("stale")) === "left") return [];
  return (await node.listDatabases("stale")).map(({ name }) => name);
}

/** Finds the databases that a query needs. In a fleet, a query that names them depends only on their owners. */
export async function catalogFor(
  query: CatalogQuery,
  { node, fleet, principal }: CatalogDeps,
): Promise<Catalog> {
  const own = await ownDatabases(node);
  const view = node.hasFleetStore() ? await node.fleetView("stale") : undefined;
  const others = otherClusters(view);
  if (others.length === 0 && !view?.isRestoring && !view?.hasLost) return { databases: narrowed(own, query) };
  const { text, parameters, readsEach, used } = query;
  const known = new KnownNames(node, own);
  const schemata = schemataOf(text, parameters);
  const compared = comparedSchemas(text, parameters).map(({ value }) => value);
  // Only a listing has the names from a cluster that lacks the client's account.
  const needsListing = async (error: unknown): Promise<false> =>
    await fleet?.lacksAccount(error) ? false : Promise.reject(error);
  const hasNamed = await known.tryLookUp([...schemata ?? [], ...compared])
    .catch((error) => readsEach ? Promise.reject(error) : needsListing(error));
  const isOpen = readsEach &&
    (schemasOf(text, parameters, [...known.databases, ...SYSTEM_SCHEMAS]) === undefined ||
      hasOpenBranch(text, parameters));
  const granted = exactGrants(principal);
  const isComplete = (hasNamed && schemata !== undefined && !isOpen) ||
    (granted !== undefined && await known.tryLookUp(granted).catch(needsListing) &&
      !granted.some((name) => known.denied.has(name)));
  if (isComplete) {
    await known.lookUp(used, isUsable);
    return { databases: [...known.databases].sort() };
  }
  const indirect = indirectSchemas(text, parameters);
  const all = await fleet?.listDatabases().catch(async (error) => {
    if (!isUnavailable(error) || indirect === undefined) throw error;
    await known.lookUp(used, isUsable);
    // Such a query is not a listing, so an unrelated cluster's outage only causes a warning.
    if (!await known.hasSpelled(indirect)) throw error;
  });
  if (all !== undefined) {
    const warnings = readsEach ? await omissions(all, query, node) : [];
    return {
      databases: narrowed(all.names, query),
      unreadable: all.unreadable,
      ...warnings.length > 0 && { warnings },
    };
  }
  await known.lookUp(used, isUsable);
  const databases = narrowed([...known.databases].sort(), query);
  const message = `The result covers only cluster ${view!.cluster}; ` +
    `the fleet's other databases are in ${others.join(", ")}`;
  return { databases, warnings: [{ code: 1105, message }] };
}

function narrowed(names: string[], { text, parameters, readsEach, used }: CatalogQuery): string[] {
  const indirect = readsEach && names.length > UNFILTERED_MAX ? indirectSchemas(text, parameters) : undefined;
  if (indirect === undefined) return names;
  return names.filter((name) => used.includes(name) || indirect.some((value) => resembles(value, name)));
}

/**
 * Returns a warning for each cluster whose tables a query omits.
 * @throws NodeError if the query names one of their schemas, because an empty result would look like an empty database
 */
async function omissions(
  { unreadable }: FleetNames,
  { text, parameters }: CatalogQuery,
  node: Databases,
): Promise<Warning[]> {
  const mentioned = mentionedSchemas(text, parameters);
  const named = unreadable.keys().find((name) => mentioned.some((value) => spells(value, name)));
  if (named !== undefined) await node.describeDatabase(named);
  const indirect = indirectSchemas(text, parameters);
  const omitted = [...unreadable].filter(([name]) =>
    indirect?.some((value) => resembles(value, name)) ?? true
  );
  return [...new Set(omitted.map(([, cluster]) => cluster))].sort().map((cluster) => ({
    code: 1105,
    message: `The result omits the tables in cluster ${cluster}, which lacks your user; ` +
      "have an administrator run CREATE USER and GRANT again",
  }));
}

/** The names whose owners one query has asked. */
class KnownNames {
  readonly databases: Set<string>;
  /** The names that the client may not see. Only a listing shows whether they exist. */
  readonly denied = new Set<string>();
  readonly #missing = new Set([NO_DATABASE]);
  readonly #node: Databases;

  constructor(node: Databases, own: readonly string[]) {
    this.#node = node;
    this.databases = new Set(own);
  }

  /** Returns false if only a listing can decide, because there are too many names or the store is unavailable. */
  async tryLookUp(names: readonly string[]): Promise<boolean> {
    if (this.#unknown(names).length > NAMED_MAX) return false;
    try {
      await this.lookUp(names, isVisible);
      return true;
    } catch (error) {
      if (isUnavailable(error)) return false;
      throw error;
    }
  }

  /** Asks the owners of these names, and returns whether one of the names spells a known database. */
  async hasSpelled(names: readonly string[]): Promise<boolean> {
    return await this.tryLookUp(names) &&
      this.databases.values().some((database) => names.some((name) => spells(name, database)));
  }

  async lookUp(names: readonly string[], exists: typeof isVisible): Promise<void> {
    await Promise.all(
      this.#unknown(names).map(async (name) => {
        // A real database can have a system schema's name, but the schema must not depend on the fleet.
        const isFound = await exists(this, name).catch((error) =>
          !isSystemSchema(name) && Promise.reject(error)
        );
        (isFound ? this.databases : this.#missing).add(name);
      }),
    );
  }

  async describeDatabase(name: string): ReturnType<Databases["describeDatabase"]> {
    try {
      return await this.#node.describeDatabase(name);
    } catch (error) {
      if (error instanceof NodeError && error.code === "forbidden") this.denied.add(name);
      throw error;
    }
  }

  #unknown(names: readonly string[]): string[] {
    return [...new Set(names)].filter((name) => !this.databases.has(name) && !this.#missing.has(name));
  }
}

function isUnavailable(error: unknown): boolean {
  return error instanceof NodeError && error.code === "fleet_unavailable";
}

/** Returns the only databases that a client may see, unless it has a pattern or a role. */
function exactGrants({ role, grants }: Principal): string[] | undefined {
  const names = grants.map(({ database }) => database);
  return role === "client" && names.every((name) => !name.includes("*")) ? names : undefined;
}

/** Like `isVisible`, but leaves a permanent error to the query, which may not need the database. */
function isUsable(node: Pick<Databases, "describeDatabase">, name: string): Promise<boolean> {
  return isVisible(node, name).catch((error) => {
    // A client that has selected no database must not depend on the cluster of the default one.
    if (!(error instanceof NodeError) || (error.retry === "safe" && name !== DATABASE_DEFAULT)) throw error;
    return false;
  });
}
