import { NodeError } from "../../../../core/base/errors.ts";
import { LIMITS } from "../../../../core/base/limits.ts";
import type { Databases } from "../../../../core/service/databases.ts";
import { type Fleet, otherClusters, ownState } from "../../../../core/service/fleet.ts";
import type { SqlParameter } from "../../../../core/sql/values.ts";
import type { Principal } from "../../../common/principal.ts";
import { type FleetAccess, isVisible } from "../../../server/access/fleet_access.ts";
import { MysqlFailure } from "../failure.ts";
import { comparedSchemas, schemasOf, schemataOf } from "../sql/schema_condition.ts";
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
  /** Whether it reads the schema of every database that its conditions allow. */
  readonly readsEach: boolean;
}

export interface Catalog {
  /** The databases that the query can match, and possibly others, in order. */
  readonly databases: readonly string[];
  /** The maximum number of databases whose schemas the query may read. */
  readonly readsMax: number;
  readonly warnings?: readonly Warning[];
}

/** Beyond this many names, a listing is cheaper than asking each name's owner. */
const NAMED_MAX = 16;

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
  if (view === undefined) return { databases: own, readsMax: LIMITS.mysqlSchemaDatabasesMax };
  const { text, parameters, readsEach, used } = query;
  const known = new Set(own);
  const asked = new Set<string>();
  /** Returns false if there are too many names. */
  const lookUp = async (names: readonly string[], exists = isVisible): Promise<boolean> => {
    const unknown = [...new Set(names)].filter((name) =>
      !known.has(name) && !asked.has(name) && name !== NO_DATABASE
    );
    if (unknown.length > NAMED_MAX) return false;
    for (const name of unknown) asked.add(name);
    await Promise.all(unknown.map(async (name) => {
      // A real database can have a system schema's name, but the schema must not depend on the fleet.
      const isFound = await exists(node, name).catch((error) =>
        !isSystemSchema(name) && Promise.reject(error)
      );
      if (isFound) known.add(name);
    }));
    return true;
  };
  const schemata = schemataOf(text, parameters);
  const hasNamed = await lookUp([
    ...schemata ?? [],
    ...comparedSchemas(text, parameters).map(({ value }) => value),
  ]);
  const readsAll = readsEach && schemasOf(text, parameters, [...known, ...SYSTEM_SCHEMAS]) === undefined;
  const granted = exactGrants(principal);
  const isComplete = (hasNamed && schemata !== undefined && !readsAll) ||
    (granted !== undefined && await lookUp(granted));
  const others = otherClusters(view);
  const isAlone = others.length === 0 && !view.isRestoring && !view.hasLost;
  // With too many databases in this cluster alone, such a query reads only the current one, as outside a fleet.
  const readsCurrent = readsAll && own.length > LIMITS.mysqlSchemaDatabasesMax;
  const all = isComplete || isAlone ? undefined : await fleet?.listDatabases();
  if (all !== undefined) {
    const readsMax = LIMITS.mysqlSchemaDatabasesMax * (others.length + 1);
    if (!readsAll || all.length <= readsMax) return { databases: all, readsMax };
    const problem =
      `the fleet has ${all.length} databases, and a query reads at most ${readsMax}; add TABLE_SCHEMA = 'name'`;
    if (!readsCurrent) throw new MysqlFailure(1104, "42000", `Cannot read every schema: ${problem}`);
    const message = `The result covers only the current database: ${problem}`;
    return { databases: all, readsMax, warnings: [{ code: 1105, message }] };
  }
  await lookUp(used, isUsable);
  const catalog = { databases: [...known].sort(), readsMax: LIMITS.mysqlSchemaDatabasesMax };
  if (isComplete || isAlone) return catalog;
  const message = `The result covers only cluster ${view.cluster}; the fleet's other databases are in ${
    others.join(", ")
  }`;
  return { ...catalog, warnings: [{ code: 1105, message }] };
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
