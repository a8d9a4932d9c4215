import type { ReportedRun, StatisticsReport } from "../../../../core/service/statistics.ts";
import { identityOf, p99Of, type Totals } from "../../../../core/sql/statistics/tally.ts";
import type { ResponseBody } from "../../api/response_schemas.ts";
import { StatisticsQuery } from "../../api/schemas.ts";
import type { Exchange } from "../exchange.ts";
import type { HttpResponse } from "../http_message.ts";

type Body = ResponseBody<"Statistics">;

/** `GET /v1/databases/{database}/statistics` */
export async function statistics(exchange: Exchange): Promise<HttpResponse> {
  const { period } = exchange.query(StatisticsQuery);
  return exchange.respond(200, toBody(await exchange.node.statistics(exchange.database, period)));
}

/** `GET /v1/cluster/statistics` */
export async function clusterStatistics(exchange: Exchange): Promise<HttpResponse> {
  const { period } = exchange.query(StatisticsQuery);
  const report = await exchange.node.clusterStatistics(undefined, period);
  return exchange.respond(200, { ...await exchange.clusterLabel(), ...toBody(report) } satisfies Body);
}

function toBody({ statements, databases, slow, failed, unreachable }: StatisticsReport): Body {
  return {
    statements: statements.map((each) => ({
      database: each.database,
      ...identityOf(each.key),
      ...toMysqlText(each.mysqlSql),
      ...toTotals(each),
      p99_ms: rounded(p99Of(each)),
    })),
    databases: databases.map((each) => ({ name: each.database, ...toTotals(each) })),
    slow: slow.map(toRun),
    failed: failed.map(toRun),
    silent_members: [...unreachable],
  };
}

function toTotals(totals: Totals): Omit<Body["databases"][number], "name"> {
  return {
    calls: totals.calls,
    errors: totals.errors,
    total_ms: rounded(totals.totalMs),
    rows: totals.rows,
    pages_read: totals.pagesRead,
    pages_written: totals.pagesWritten,
    full_scan_rows: totals.fullScanRows,
    auto_index_rows: totals.autoIndexRows,
  };
}

function toRun({ database, key, mysqlSql, wallMs, node, ms, error }: ReportedRun): Body["slow"][number] {
  const time = new Date(wallMs).toISOString();
  const summary = error ? { code: error.code, message: error.message } : null;
  return {
    database,
    ...identityOf(key),
    ...toMysqlText(mysqlSql),
    time,
    node,
    ms: rounded(ms),
    error: summary,
  };
}

function toMysqlText(text: string | undefined): { mysql_sql?: string } {
  return text === undefined ? {} : { mysql_sql: text };
}

function rounded(ms: number): number {
  return Math.round(ms * 1_000) / 1_000;
}
