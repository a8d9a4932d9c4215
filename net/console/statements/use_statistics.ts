import {
  type Client,
  type StatementIdentity,
  type StatementStatistics,
  type Statistics,
  type StatisticsOptions,
} from "../../client/mod.ts";
import { useLive } from "../parts/use_live.ts";
import type { Loaded } from "../parts/use_loaded.ts";
import { toHash } from "../place.ts";

/** Each poll makes every node sort its statistics, and a list that reorders constantly is hard to read. */
const PAUSE_MS = 3_000;
/** The URL segment that limits the Statements view to the selected database. */
export const ONE_DATABASE = "only";

export type Period = NonNullable<StatisticsOptions["period"]>;

/** @param database undefined for all databases that the token can read */
export function useStatistics(
  client: Client,
  database: string | undefined,
  period: Period = "all",
): Loaded<Statistics> {
  const source = database === undefined ? client : client.database(database);
  return useLive(
    (signal) => source.statistics({ signal, period }),
    [client, database, period],
    true,
    PAUSE_MS,
  );
}

export function withoutInternal(statistics: Statistics): Statistics {
  const { statements, slow, failed } = statistics;
  const isShown = ({ internal }: StatementIdentity): boolean => !internal;
  return {
    ...statistics,
    statements: statements.filter(isShown),
    slow: slow.filter(isShown),
    failed: failed.filter(isShown),
  };
}

export function statementsLink(database: string): string {
  return toHash({ view: "statements", database, rest: [ONE_DATABASE] });
}

export function keyOf({ database, procedure, sql }: StatementIdentity): string {
  return JSON.stringify([database, procedure, sql]);
}

/** Returns the average number of rows that a call read in full scans or copied into automatic indexes. */
export function scannedPerCall({ fullScanRows, autoIndexRows, calls }: StatementStatistics): number {
  return Math.round(Math.max(fullScanRows, autoIndexRows) / Math.max(1, calls));
}
