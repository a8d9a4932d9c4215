import { type DatabaseOutcome, eachDatabase } from "../../client/each_database.ts";
import { type Database, isWalraftError, type PatternReport } from "../../client/mod.ts";
import { UsageError } from "../../common/usage_error.ts";
import { EXIT } from "../command.ts";
import type { ClientContext } from "../connection/client_command.ts";
import { describeFailed, describePatterns } from "../options/pattern_report.ts";
import { describeError } from "../terminal/describe_error.ts";
import { ProgressBar } from "../terminal/progress_bar.ts";
import { StatementProgress } from "../terminal/statement_progress.ts";
import { type MigrationFile, readMigrationFiles } from "./migration_files.ts";
import {
  applyPlan,
  markPlanApplied,
  type MigrationPlan,
  planMigrations,
  type PlanOptions,
} from "./migration_plan.ts";
import { readStatus } from "./migration_status.ts";
import { OrderedReports } from "./ordered_reports.ts";
import { rehearse } from "./rehearse.ts";

export interface MigrateRequest {
  readonly directory: string;
  readonly databases: readonly string[];
  readonly baseline?: string | undefined;
  readonly status?: boolean;
  readonly dryRun?: boolean;
  readonly concurrency?: number;
  readonly encoding?: string | undefined;
  /** The time limit for each migration, if the user set one. */
  readonly migrationTimeoutMs?: number | undefined;
}

/** What the command does to each database. */
interface Action {
  /** The label of the progress bar. */
  readonly label: string;
  /** The summary's categories. A database is in the `idle` one unless `run` reports another. */
  readonly categories: readonly string[];
  readonly idle: string;
  /** The category that means that work remains. */
  readonly remaining?: string;
  /** @param report sets the database's category and line, which is printed even if the action then fails */
  run(db: Database, plan: MigrationPlan, options: PlanOptions, report: Report): Promise<void>;
}

type Report = (category: string, text: string) => void;

interface Totals {
  /** The number of databases in each of the action's categories. */
  readonly counts: ReadonlyMap<string, number>;
  readonly failed: string[];
  /** The patterns that selected no database. */
  unmatched: readonly string[];
  started: number;
  done: number;
  left: number;
}

/** A status line names at most this many files of each kind. */
const NAMED_MAX = 3;

/** Prints each database's result as soon as it and all earlier ones are known, so that their order is stable. */
export async function runMigrate(
  request: MigrateRequest,
  { client, output, signal }: ClientContext,
): Promise<number> {
  const { directory, databases, concurrency, encoding, migrationTimeoutMs: timeoutMs } = request;
  const onSkipped = (name: string, reason: string): void => output.stderr(`Skipped ${name}: ${reason}\n`);
  const files = await readMigrationFiles(directory, onSkipped, { encoding });
  const action = actionOf(request, files);
  using bar = ProgressBar.ofDatabases(output, action.label);
  const progress = new StatementProgress(output, () => bar.end());
  const print = (stream: "stdout" | "stderr", line: string): void => {
    progress.erase();
    if (stream === "stderr" || output.isTerminal) bar.end();
    output[stream](`${line}\n`);
  };
  const notes = new Set<string>();
  const onNote = (note: string): void => {
    if (!notes.has(note)) print("stderr", note);
    notes.add(note);
  };
  const reports = new Map<string, Parameters<Report>>();
  const ordered = new OrderedReports();
  const counts = new Map(action.categories.map((category) => [category, 0]));
  const total: Totals = { counts, failed: [], unmatched: [], started: 0, done: 0, left: 0 };
  const work = async (database: string, isNamed: boolean): Promise<void> => {
    total.started++;
    ordered.start(database);
    const db = client.database(database);
    const options = {
      call: { signal, ...timeoutMs !== undefined && { timeoutMs } },
      mustExist: !isNamed,
      onNote,
    };
    const plan = await planMigrations(db, files, options);
    await progress.during(
      db,
      () => action.run(db, plan, options, (...report) => reports.set(database, report)),
    );
  };
  const onOutcome = ({ database, error }: DatabaseOutcome<void>, left: number): void => {
    const [reported, text] = reports.get(database) ?? [action.idle];
    reports.delete(database);
    if (error === undefined) counts.set(reported, counts.get(reported)! + 1);
    else total.failed.push(database);
    ordered.finish(database, () => {
      if (text !== undefined) print("stdout", `${database}: ${text}`);
      if (error !== undefined) print("stderr", `${database}: ${describeError(error)}${hintFor(error)}`);
    });
    total.left = left;
    if (++total.done < total.started + left) bar.update(total.done, total.started + left);
  };
  const onPatterns = (report: PatternReport): void => {
    total.unmatched = report.unmatched;
    output.stderr(describePatterns(report, databases));
  };
  try {
    await eachDatabase(client, databases, "migrate", { concurrency, signal, onPatterns }, work, onOutcome);
  } catch (error) {
    signal.throwIfAborted();
    if (!(error instanceof AggregateError)) throw error;
  } finally {
    // A database that was dropped meanwhile has no result.
    ordered.flush();
  }
  bar.end();
  print("stdout", summaryOf(action, total));
  return exitCodeOf(action, total);
}

function summaryOf({ remaining }: Action, { counts, failed, unmatched, left }: Totals): string {
  const parts = [...[...counts].map(([category, count]) => `${count} ${category}`), describeFailed(failed)];
  if (failed.length > 0 && left > 0) parts.push(`${left} not tried`);
  // A check repeats the note that it printed before the first database, which has scrolled away by now.
  const note = remaining !== undefined && unmatched.length > 0
    ? `; none matches ${unmatched.join(" or ")}`
    : "";
  return `databases: ${parts.join(", ")}${note}`;
}

function exitCodeOf(action: Action, { counts, failed, done }: Totals): number {
  if (failed.length > 0) return EXIT.failure;
  // A mistyped pattern must not pass for a check.
  if (action.remaining !== undefined && done === 0) return EXIT.failure;
  return action.remaining !== undefined && counts.get(action.remaining)! > 0 ? EXIT.pending : EXIT.ok;
}

const APPLY: Action = {
  label: "migrating",
  categories: ["changed", "unchanged"],
  idle: "unchanged",
  run(db, plan, options, report) {
    let count = 0;
    return applyPlan(db, plan, options, () => report("changed", `applied ${counted(++count)}`));
  },
};

const STATUS: Action = {
  label: "checking",
  categories: ["current", "pending or edited"],
  idle: "current",
  remaining: "pending or edited",
  async run(db, plan, options, report) {
    const { pending, edited } = await readStatus(db, plan, options);
    const parts = [...listed(edited, "edited"), ...listed(pending, "pending")];
    if (parts.length === 0) report("current", "current");
    else report("pending or edited", parts.join("; "));
  },
};

const DRY_RUN: Action = {
  label: "rehearsing",
  categories: ["would change", "unchanged", "not rehearsed"],
  idle: "unchanged",
  remaining: "not rehearsed",
  async run(db, plan, options, report) {
    const status = await readStatus(db, plan, options);
    const obstacle = await rehearse(db, plan, status, options);
    if (obstacle !== undefined) report("not rehearsed", `not rehearsed: ${obstacle}`);
    else if (status.pending.length > 0) {
      report("would change", `would apply ${counted(status.pending.length)}`);
    }
  },
};

function actionOf({ status, dryRun, baseline }: MigrateRequest, files: readonly MigrationFile[]): Action {
  if (baseline === undefined) return status ? STATUS : dryRun ? DRY_RUN : APPLY;
  const recorded = files.slice(0, findBaseline(baseline, files) + 1);
  return {
    ...APPLY,
    async run(db, { versioned }, options, report) {
      const count = await markPlanApplied(db, versioned.filter((file) => recorded.includes(file)), options);
      if (count > 0) report("changed", `recorded ${counted(count)} as applied`);
    },
  };
}

function counted(count: number): string {
  return count === 1 ? "1 migration" : `${count} migrations`;
}

function listed(items: readonly { readonly file: MigrationFile }[], state: string): string[] {
  if (items.length === 0) return [];
  const names = items.slice(0, NAMED_MAX).map(({ file }) => file.name).join(", ");
  return [`${items.length} ${state}: ${names}${items.length > NAMED_MAX ? ", …" : ""}`];
}

function findBaseline(baseline: string, files: readonly MigrationFile[]): number {
  const path = `/${baseline.replace(/\/$/, "")}`;
  const last = files.findIndex(({ name }) =>
    path.endsWith(`/${name}`) || path.endsWith(`/${name.split("/")[0]}`)
  );
  if (last >= 0) return last;
  throw new UsageError(
    `Cannot use "${baseline}" for --baseline: name one of the migrations, such as ${files.at(-1)?.name}`,
  );
}

function hintFor(error: Error): string {
  return isWalraftError(error, "sql_error") && /already exists|duplicate column/.test(error.message)
    ? "; if another tool applied this migration, record that with --baseline FILE"
    : "";
}
