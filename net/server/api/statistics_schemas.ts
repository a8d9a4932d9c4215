/** The response body of the statistics routes. `response_schemas.ts` includes it in its table. */
import { z } from "zod";

const TOTALS = {
  calls: z.int().describe("Runs, including failed ones"),
  errors: z.int().describe("Failed runs, and failures before or after a run, such as lock timeouts"),
  total_ms: z.number().describe(
    "Execution time, without waiting for an executor, the write lock or replication",
  ),
  rows: z.int().describe("Rows returned, or rows changed if that number is larger"),
  pages_read: z.int().describe("Page requests, including those that the cache served"),
  pages_written: z.int().describe("A transaction's pages count toward its last write statement or call"),
  full_scan_rows: z.int().describe("Rows stepped over in full scans of a table or index"),
  auto_index_rows: z.int().describe("Rows inserted into automatic indexes"),
};

const IDENTITY = {
  database: z.string(),
  kind: z.enum(["statement", "procedure"]),
  sql: z.string().describe("The SQL with ? for each value and parameter, or CALL module.procedure"),
  mysql_sql: z.string().optional().describe("The MySQL statement that was translated to sql, without values"),
  truncated: z.boolean(),
  internal: z.boolean().describe("Whether this is housekeeping by walraft, its console or a driver"),
  procedure: z.string().nullable().describe(
    "The called procedure, or the one that ran the statement. A call's figures include its statements",
  ),
};

const RecentRuns = z.array(z.strictObject({
  ...IDENTITY,
  time: z.string(),
  node: z.int(),
  ms: z.number(),
  error: z.strictObject({ code: z.string(), message: z.string() }).nullable(),
})).describe("Up to 100 runs, newest first");

export const Statistics = z.strictObject({
  cluster: z.string().optional().describe("In a fleet, the name of the only cluster that the figures cover"),
  statements: z.array(z.strictObject({ ...IDENTITY, ...TOTALS, p99_ms: z.number() }))
    .describe("The top 300 by total time"),
  databases: z.array(z.strictObject({ name: z.string(), ...TOTALS })).describe("The top 100 by total time"),
  slow: RecentRuns,
  failed: RecentRuns,
  silent_members: z.array(z.int()).describe(
    "Nodes that did not respond, or whose release keeps no statistics for the period",
  ),
});
