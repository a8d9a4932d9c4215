import { NodeError } from "../base/errors.ts";
import type { NodeId } from "../base/ids.ts";
import { matches } from "../base/names/name_pattern.ts";
import type { RecentRun, StatementStatistics } from "../executor/monitoring/statement_statistics.ts";
import type { KnownMembers } from "../group/members/known_members.ts";
import type { PageStore } from "../pages/page_store.ts";
import type { MysqlText, StatisticsReport } from "../service/statistics.ts";
import type { RollingTally } from "../sql/statistics/rolling_tally.ts";
import { addTally, newTally, type Tally } from "../sql/statistics/tally.ts";
import type { RemoteCalls } from "./calls/member_calls.ts";
import type { OwnStatistics, StatisticsScope, StatisticsTraits } from "./calls/peer_calls.ts";
import { MysqlTexts, statementId } from "./mysql_texts.ts";
import type { NodeRuntimeOptions } from "./node_runtime_options.ts";

interface StatisticsReportsDeps extends Pick<NodeRuntimeOptions, "nodeId" | "tickMs" | "memory"> {
  readonly statistics: StatementStatistics;
  readonly store: Pick<PageStore, "find" | "findAtTip" | "get" | "publishedIndex">;
  readonly remote: Pick<RemoteCalls, "to">;
  readonly known: Pick<KnownMembers, "current">;
}

/** How long to wait for another node's response. A healthy node responds within milliseconds. */
const ASK_TICKS_MAX = 10;
/** How often the statistics of dropped databases are freed. Reports omit them immediately. */
const SWEEP_TICKS = 50;
/** The lengths of a report's lists, which keep a typical report near 100 KiB. */
const LISTED_MAX = { statements: 300, databases: 100, recent: 100 };

/** Collects and merges the statement statistics of all nodes. */
export class StatisticsReports {
  readonly mysqlTexts: MysqlTexts;
  readonly #deps: StatisticsReportsDeps;
  #ticks = 0;

  constructor(deps: StatisticsReportsDeps) {
    this.#deps = deps;
    this.mysqlTexts = new MysqlTexts(deps.memory);
  }

  tick(): void {
    this.mysqlTexts.tick();
    if (++this.#ticks % SWEEP_TICKS !== 0) return;
    const { statistics, store } = this.#deps;
    statistics.advance();
    for (const database of statistics.tables.keys()) {
      if (store.get(database.id) !== database || database.droppedAt !== undefined) {
        statistics.delete(database);
      }
    }
  }

  /** Returns this node's statistics, or null if it does not have the requested database. */
  here(
    { database: only, patterns, period = "all" }: StatisticsScope,
  ): (OwnStatistics & StatisticsTraits) | null {
    const { statistics, store, nodeId: node } = this.#deps;
    if (only !== undefined && store.findAtTip(only) === undefined) return null;
    const tables = [...statistics.tables].flatMap(([database, table]) => {
      const { name, id } = database;
      const isWanted = name === (only ?? name) && (patterns?.some((each) => matches(each, name)) ?? true);
      return isWanted && store.find(name) === database ? [{ table, owner: { database: name, id } }] : [];
    });
    const recent = (list: "slow" | "failed"): OwnStatistics["slow"] =>
      latest(tables, ({ table }) => table[list]).map(([run, { owner }]) => ({ ...run, ...owner, node }));
    const { interval } = statistics;
    const timeOf = (tally: RollingTally): number => tally.figure("totalMs", period, interval);
    const isActive = (tally: RollingTally): boolean =>
      tally.figure("calls", period, interval) + tally.figure("errors", period, interval) > 0;
    const active = tables.filter(({ table }) => period === "all" || isActive(table.tally));
    const busiest = top(active, LISTED_MAX.databases, ({ table }) => timeOf(table.tally));
    const all = busiest.flatMap(({ table, owner }) =>
      Array.from(table.statements.values(), ({ tally }) => ({ tally, owner }))
    ).filter(({ tally }) => period === "all" || isActive(tally));
    return {
      period,
      hasMysqlTexts: !this.mysqlTexts.isEmpty,
      statements: top(all, LISTED_MAX.statements, ({ tally }) => timeOf(tally))
        .map(({ tally, owner }) => ({ ...tally.sum(period, interval), ...owner })),
      databases: busiest.map(({ table, owner }) => ({ ...table.tally.sum(period, interval), ...owner })),
      slow: recent("slow"),
      failed: recent("failed"),
    };
  }

  /** @throws NodeError database_not_found */
  async everywhere(scope: StatisticsScope): Promise<StatisticsReport> {
    const { nodeId, remote, tickMs, known, store } = this.#deps;
    const unreachable: NodeId[] = [];
    const { members, spares } = known.current;
    const translators: NodeId[] = [];
    const reports = await Promise.all(
      members.filter(({ id }) => !spares.includes(id)).map(async ({ id }) => {
        const report = id === nodeId
          ? this.here(scope)
          : await remote.to(id, "statistics", scope, ASK_TICKS_MAX * tickMs).catch(() =>
            void unreachable.push(id)
          );
        if (report && scope.period === "recent" && report.period !== "recent") {
          return void unreachable.push(id);
        }
        if (report?.hasMysqlTexts && id !== nodeId) translators.push(id);
        return report;
      }),
    );
    if (scope.database !== undefined && reports.every((each) => each === null)) {
      throw new NodeError("database_not_found", `There is no database ${scope.database}`);
    }
    // A lagging node may still report a dropped database. An ID is the log index of the database's creation.
    const current = <K extends keyof OwnStatistics>(list: K): OwnStatistics[K][number][] =>
      reports.flatMap<OwnStatistics[K][number]>((each) => each?.[list] ?? []).filter(({ database, id }) =>
        id > store.publishedIndex || spares.includes(nodeId) || store.find(database)?.id === id
      );
    const recent = (list: "slow" | "failed"): StatisticsReport["slow"] => {
      const byDatabase = Map.groupBy(current(list).sort((a, b) => b.wallMs - a.wallMs), ({ id }) => id);
      return latest([...byDatabase.values()], (runs) => runs).map(([run]) => run);
    };
    return await this.#withMysqlTexts(translators, {
      statements: merged(current("statements"), LISTED_MAX.statements),
      databases: merged(current("databases"), LISTED_MAX.databases),
      slow: recent("slow"),
      failed: recent("failed"),
      unreachable: unreachable.sort((a, b) => a - b),
    });
  }

  /** @param others the other nodes that store original MySQL statements */
  async #withMysqlTexts(others: readonly NodeId[], report: StatisticsReport): Promise<StatisticsReport> {
    if (others.length === 0 && this.mysqlTexts.isEmpty) return report;
    const { remote, tickMs } = this.#deps;
    const { statements, slow, failed } = report;
    const ids = [...statements, ...slow, ...failed].map(statementId);
    const found = await Promise.all(
      others.toSorted().map((id) =>
        remote.to(id, "mysql_texts", { ids }, ASK_TICKS_MAX * tickMs).catch(() => [])
      ),
    );
    const texts = new Map([...found.flat(), ...this.mysqlTexts.find(ids)]);
    const withText = <T extends { database: string; key: string }>(each: T): T & MysqlText => ({
      ...each,
      mysqlSql: texts.get(statementId(each)),
    });
    return {
      ...report,
      statements: statements.map(withText),
      slow: slow.map(withText),
      failed: failed.map(withText),
    };
  }
}

function merged(tallies: OwnStatistics["statements"], count: number): (Tally & { database: string })[] {
  const groups = Map.groupBy(tallies, ({ database, key }) => `${database} ${key}`);
  const sums = Array.from(groups.values(), (group) => {
    const sum = { ...newTally(group[0]!.key), database: group[0]!.database };
    for (const tally of group) addTally(sum, tally);
    return sum;
  });
  return top(sums, count, ({ totalMs }) => totalMs);
}

/**
 * Returns the latest runs with their databases, newest first. Each database gets an equal part of the list.
 * @param runsOf returns a database's runs, newest first
 */
function latest<D, R extends RecentRun>(
  databases: readonly D[],
  runsOf: (database: D) => readonly R[],
): [R, D][] {
  const affected = databases.filter((each) => runsOf(each).length > 0);
  const listed = top(affected, LISTED_MAX.recent, (each) => runsOf(each)[0]!.wallMs);
  const share = LISTED_MAX.recent / listed.length;
  return listed.flatMap((each) => runsOf(each).slice(0, share).map((run): [R, D] => [run, each]))
    .sort(([a], [b]) => b.wallMs - a.wallMs);
}

/** Returns the items with the highest scores, highest first. */
function top<T>(items: readonly T[], count: number, score: (item: T) => number): T[] {
  // Sorting plain numbers first is several times faster for a long list.
  const least = new Float64Array(items.map(score)).sort().at(-count) ?? -Infinity;
  return items.filter((item) => score(item) >= least).sort((a, b) => score(b) - score(a)).slice(0, count);
}
