/** Runs generated statements on every server, counts the verdicts, and shrinks the failures. */
import { SeededRandom } from "../../support/seeded_random.ts";
import { type Parameter, type Result } from "../packet_client.ts";
import { documentedRow } from "./documented.ts";
import { generateOrders, RESET_ORDERS } from "./orders.ts";
import { comparePlacements } from "./placements.ts";
import {
  CONCURRENCY_ROW,
  generateSchedule,
  isDocumented,
  linesOf,
  runSchedule,
  type Schedule,
  SETUP,
  type Transcript,
} from "./schedules.ts";
import type { Connection } from "./servers.ts";
import { RESET } from "./sessions.ts";
import {
  type Case,
  featuresOf,
  render,
  simplifications,
  type Statement,
  StatementGenerator,
  textOf,
} from "./statement.ts";
import { createSql, EMPTY_TABLES, generateTable, insertSql, type Table, triggerSql } from "./tables.ts";
import {
  describe,
  differenceOf,
  errorOf,
  hasNewScan,
  isDefinite,
  isSame,
  isUnsupported,
  type Outcome,
} from "./verdict.ts";

export interface Servers {
  readonly walraft: Connection;
  /** The server whose results are expected. */
  readonly mysql: Connection;
  /** A second opinion on each reported failure. MariaDB never decides a verdict. */
  readonly mariadb: Connection | undefined;
  readonly release: Connection | undefined;
}

export interface Judgment {
  readonly verdict: "equal" | "unsupported" | "documented" | "failed" | "discarded";
  /** The kind of failure, the missing feature, or the row of the differences table. */
  readonly reason: string;
  readonly expected: Outcome;
  readonly actual: Outcome;
}

/** Failures that probably have the same cause: they differ in the same way and contain the same constructs. */
interface Group {
  readonly reason: string;
  readonly features: readonly string[];
  readonly script: string;
  count: number;
}

/** Creating tables is slow in MySQL, so each schema serves this many statements. */
const ROUND_STATEMENTS = 250;
const ROWS_PER_TABLE = 7;

export class Tester {
  readonly counts = { equal: 0, unsupported: 0, documented: 0, failed: 0, discarded: 0 };
  /** The number of statements for each kind of failure, missing feature and documented difference. */
  readonly reasons = new Map<string, number>();
  readonly groups: Group[] = [];
  /** The name that reports give the server with the expected results. */
  protected readonly reference: string = "MySQL";
  readonly #servers: Servers;
  #shrinksLeft: number;
  #tables: readonly Table[] = [];

  /** @param shrinksMax the number of failures to shrink, which takes far longer than finding them */
  constructor(servers: Servers, shrinksMax: number) {
    this.#servers = servers;
    this.#shrinksLeft = shrinksMax;
  }

  get total(): number {
    return this.counts.equal + this.counts.unsupported + this.counts.documented + this.counts.failed;
  }

  /** Runs this many statements. A schedule counts as one statement. */
  async run(seed: number, statements: number): Promise<void> {
    const seeds = new SeededRandom(seed);
    const end = this.total + statements;
    while (this.total < end) {
      const random = seeds.fork();
      const tables = this.#tables = [
        generateTable(random, "u"),
        generateTable(random, "t"),
        ...EMPTY_TABLES,
      ] as const;
      const generator = new StatementGenerator(random, tables[1]);
      for (let at = 0; at < ROUND_STATEMENTS && this.total < end; at++) {
        if (at < 2 * ROWS_PER_TABLE) {
          await this.#test(generator.fill(tables[at < ROWS_PER_TABLE ? 0 : 1], at % ROWS_PER_TABLE + 1));
        } else if (random.chance(0.01)) await this.#testSchedule(random);
        else await this.#test(generator.statement());
      }
    }
  }

  /** Runs at least this many queries that depend on a declared collation. */
  async runOrders(seed: number, statements: number): Promise<void> {
    const { walraft, mysql } = this.#servers;
    const random = new SeededRandom(seed);
    for (const end = this.total + statements; this.total < end;) {
      const { setup, queries } = await generateOrders(random, mysql);
      for (const server of [mysql, walraft]) await server.run(...setup);
      for (const sql of queries) {
        const [wanted, got] = [
          describe({ result: await mysql.query(sql) }),
          describe({ result: await walraft.query(sql) }),
        ];
        const reason = "wrong text order";
        this.#count(wanted === got ? "equal" : "failed", reason);
        if (wanted === got || this.#join(reason, [])) continue;
        const script = `${[...setup, sql].join(";\n")};\n-- walraft: ${got}\n-- MySQL:   ${wanted}`;
        this.groups.push({ reason, features: [], script, count: 1 });
      }
    }
    for (const server of [mysql, walraft]) await server.run(...RESET_ORDERS);
  }

  /** Runs this many expressions in each kind of schema object. Call it last, because it replaces the tables. */
  async runPlacements(seed: number, expressions: number): Promise<void> {
    const { walraft, mysql } = this.#servers;
    for await (const [verdict, reason] of comparePlacements(walraft, mysql, seed, expressions)) {
      this.#count(verdict, verdict === "failed" ? "wrong value in a schema" : reason);
      if (verdict === "failed") {
        this.groups.push({ reason: "wrong value in a schema", features: [], script: reason, count: 1 });
      }
    }
  }

  async #test(statement: Statement): Promise<void> {
    const { walraft, mysql } = this.#servers;
    const tested = { tables: this.#tables, statement };
    const judgment = await this.judge(tested);
    const { verdict, reason, expected } = judgment;
    this.#count(verdict, reason);
    if (verdict === "discarded") return;
    if (verdict === "failed") await this.#report(tested, judgment);
    // Continue with MySQL's rows if both servers can store them, and otherwise with the previous rows.
    // An emptied table would weaken the rest of the round.
    if (expected.tables === undefined || render(statement.tree).startsWith("TRUNCATE")) return;
    const next = [...expected.tables.slice(0, 2), ...EMPTY_TABLES];
    if (await walraft.load(next) && await mysql.load(next)) this.#tables = next;
  }

  #count(verdict: Judgment["verdict"], reason: string): void {
    this.counts[verdict] += 1;
    if (verdict === "equal" || verdict === "discarded") return;
    this.reasons.set(`${verdict}: ${reason}`, (this.reasons.get(`${verdict}: ${reason}`) ?? 0) + 1);
  }

  protected async judge(tested: Case): Promise<Judgment> {
    const judgment = await this.#compareWithMysql(tested);
    const isAccepted = judgment.verdict !== "failed" && judgment.verdict !== "discarded";
    const reason = isAccepted ? await this.#regressionOf(tested, judgment) : undefined;
    return reason === undefined ? judgment : { ...judgment, verdict: "failed", reason };
  }

  /** Returns the way in which a statement got worse, if the older release ran it correctly. */
  async #regressionOf(tested: Case, { verdict, expected, actual }: Judgment): Promise<string | undefined> {
    const { walraft, release } = this.#servers;
    if (release === undefined || "error" in expected.result) return undefined;
    const wasCorrect = async (): Promise<boolean> =>
      differenceOf(tested.statement, expected, await outcomeOf(release, tested)) === undefined;
    if (verdict !== "equal") {
      const change = "error" in actual.result ? `new error ${actual.result.error}` : "new result";
      return await wasCorrect() ? `${change}, but correct in the older release` : undefined;
    }
    const planOf = async (server: Connection): Promise<Result> =>
      (await outcomeOf(server, tested, (sql) => `EXPLAIN ${sql}`)).result;
    const isSlower = hasNewScan(await planOf(release), await planOf(walraft));
    return isSlower && await wasCorrect() ? "more table scans than in the older release" : undefined;
  }

  async #compareWithMysql(tested: Case): Promise<Judgment> {
    const { walraft, mysql } = this.#servers;
    const { statement } = tested;
    const expected = await outcomeOf(mysql, tested);
    if (!isDefinite(statement, expected.result)) {
      return { verdict: "discarded", reason: "", expected, actual: expected };
    }
    const actual = await outcomeOf(walraft, tested);
    const judged = (verdict: Judgment["verdict"], reason = ""): Judgment => ({
      verdict,
      reason,
      expected,
      actual,
    });
    const difference = differenceOf(statement, expected, actual);
    if (difference === undefined) return judged("equal");
    if ("error" in actual.result && isUnsupported(actual.result)) {
      if (!isSame(actual.tables ?? tested.tables, tested.tables)) {
        return judged("failed", "an unsupported statement changed rows");
      }
      return judged("unsupported", actual.result.message);
    }
    // After a failed write to a table with triggers, MySQL can report a NULL that belongs to that earlier write.
    if (errorOf(expected.result) === 1048) await mysql.run("FLUSH TABLES t, u");
    // An index lookup in MySQL can round the value that it searches for, so a table scan may find other rows.
    if (differenceOf(statement, await outcomeOf(mysql, tested, withoutIndexes), actual) === undefined) {
      return judged("discarded");
    }
    const isEqual = async (variant: Case): Promise<boolean> =>
      await mysql.load(variant.tables) &&
      differenceOf(statement, await outcomeOf(mysql, variant), await outcomeOf(walraft, variant)) ===
        undefined;
    const row = await documentedRow({ ...tested, expected, actual }, isEqual);
    return row === undefined ? judged("failed", difference) : judged("documented", row);
  }

  /** Adds the failure to an existing group if one matches. Returns false otherwise. */
  #join(reason: string, features: readonly string[]): boolean {
    const group = this.groups.find((group) =>
      group.reason === reason && group.features.every((feature) => features.includes(feature))
    );
    if (group !== undefined) group.count += 1;
    return group !== undefined;
  }

  async #report(failed: Case, judgment: Judgment): Promise<void> {
    if (this.#join(judgment.reason, featuresOf(failed)) || this.#shrinksLeft <= 0) return;
    this.#shrinksLeft -= 1;
    // Earlier writes can leave a wrong value that reads back correctly. Reloading the rows removes such a value.
    await this.#servers.walraft.load(failed.tables, true);
    const isReproducible = (await this.judge(failed)).verdict === "failed";
    const [smallest, { reason, expected, actual }] = isReproducible
      ? await this.#shrink(failed, judgment)
      : [failed, judgment];
    const features = featuresOf(smallest);
    if (this.#join(reason, features)) return;
    const script = [
      ...(isReproducible
        ? []
        : ["-- Fails only after the earlier writes of this seed, not with freshly inserted rows."]),
      ...smallest.tables.flatMap((table) => [createSql(table), ...insertSql(table), ...triggerSql(table)])
        .map((sql) => `${sql};`),
      textOf(smallest.statement),
      `-- walraft: ${describe(actual)}`,
      `-- ${`${this.reference}:`.padEnd(8)} ${describe(expected)}`,
      ...await this.#secondOpinion(smallest, expected),
    ].join("\n");
    this.groups.push({ reason, features, script, count: 1 });
  }

  async #secondOpinion(tested: Case, expected: Outcome): Promise<string[]> {
    if (this.#servers.mariadb === undefined) return [];
    const second = await outcomeOf(this.#servers.mariadb, tested);
    const agrees = differenceOf(tested.statement, expected, second) === undefined;
    return [`-- MariaDB: ${agrees ? "same as MySQL" : describe(second)}`];
  }

  /** Simplifies the statement, the rows and the schema for as long as the case still fails. */
  async #shrink(smallest: Case, judgment: Judgment): Promise<[Case, Judgment]> {
    for (
      const candidatesOf of [
        withSimplerStatement,
        withFewerTriggers,
        withFewerRows,
        withSimplerStatement,
        withSmallerSchema,
      ]
    ) {
      for (let isSmaller = true; isSmaller;) {
        isSmaller = false;
        for (const candidate of candidatesOf(smallest)) {
          if (!await this.#servers.mysql.load(candidate.tables)) continue;
          const next = await this.judge(candidate);
          isSmaller = next.verdict === "failed";
          if (!isSmaller) continue;
          [smallest, judgment] = [candidate, next];
          break;
        }
      }
    }
    return [smallest, judgment];
  }

  /** Returns the reason why a schedule's transcripts may differ, if there is one. */
  protected async allowance(
    schedule: Schedule,
    expected: Transcript,
    actual: Transcript,
  ): Promise<string | undefined> {
    return await isDocumented(this.#servers.mysql, schedule, expected, actual) ? CONCURRENCY_ROW : undefined;
  }

  async #testSchedule(random: SeededRandom): Promise<void> {
    const { walraft, mysql } = this.#servers;
    const schedule = generateSchedule(random);
    const { name, steps } = schedule;
    const expected = await runSchedule(mysql, steps);
    const actual = await runSchedule(walraft, steps);
    const [wanted, got] = [linesOf(expected), linesOf(actual)];
    if (isSame(wanted, got)) return this.#count("equal", "");
    const allowed = await this.allowance(schedule, expected, actual);
    if (allowed !== undefined) return this.#count("documented", allowed);
    const reason = `wrong schedule: ${name}`;
    this.#count("failed", reason);
    const features = [got.find((line, at) => line !== wanted[at])!.replace(/^\[.*/, "rows")];
    if (this.#join(reason, features)) return;
    const lines = [...steps.map(({ side, sql }) => `/* ${side} */ ${sql};`), "SELECT id, n FROM jobs;"]
      .map((line, at) =>
        got[at] === wanted[at] ? line : `${line} -- walraft: ${got[at]}; ${this.reference}: ${wanted[at]}`
      );
    this.groups.push({
      reason,
      features,
      script: [...SETUP.map((sql) => `${sql};`), ...lines].join("\n"),
      count: 1,
    });
  }
}

/** Restores the case's rows on the server if they differ, and runs the statement. */
export async function outcomeOf(
  server: Connection,
  { tables, statement }: Case,
  rewrite = (sql: string): string => sql,
): Promise<Outcome> {
  await server.load(tables);
  const parameters: Parameter[] = [];
  const sql = render(statement.tree, parameters);
  const { before = [], after = [] } = statement;
  let result: Result | undefined;
  for (const text of before) {
    const own = await server.query(text);
    if ("error" in own) result ??= own;
  }
  result ??= await server.query(rewrite(sql), parameters);
  for (const text of after) {
    const own = await server.query(text);
    if ("error" in own && !("error" in result)) result = own;
  }
  if (before.length > 0) await server.run(...RESET);
  if (!statement.writes) return { result };
  const words = new Set(`t ${sql} ${tables.flatMap(triggerSql)}`.split(/\W+/));
  const stored: Table[] = [];
  for (const table of tables) {
    stored.push(words.has(table.name) ? { ...table, rows: await server.read(table) } : table);
  }
  return { result, tables: stored };
}

function withoutIndexes(sql: string): string {
  return sql
    .replace(/(?<!DELETE )(?:FROM|JOIN|UPDATE|,) (?:t|u [sx]|u)\b(?!\.)/g, "$& USE INDEX ()")
    .replace(/^DELETE/, "DELETE /*+ NO_INDEX(t) */");
}

function* withSimplerStatement({ tables, statement }: Case): Iterable<Case> {
  for (const simpler of simplifications(statement)) yield { tables, statement: simpler };
}

function* withFewerTriggers({ tables, statement }: Case): Iterable<Case> {
  if (tables.some(({ triggers }) => triggers?.length)) {
    yield { statement, tables: tables.map((table) => ({ ...table, triggers: [] })) };
  }
  for (const [at, table] of tables.entries()) {
    for (const dropped of table.triggers?.keys() ?? []) {
      yield {
        statement,
        tables: tables.with(at, { ...table, triggers: table.triggers!.toSpliced(dropped, 1) }),
      };
    }
  }
}

function* withFewerRows({ tables, statement }: Case): Iterable<Case> {
  for (const [at, table] of [...tables.entries()].reverse()) {
    const { rows } = table;
    const subsets = [
      [],
      ...rows.map((row) => [row]),
      ...rows.map((_, dropped) => rows.toSpliced(dropped, 1)),
    ];
    for (const subset of subsets.filter(({ length }) => length < rows.length)) {
      yield { statement, tables: tables.with(at, { ...table, rows: subset }) };
    }
  }
}

/**
 * Yields cases without the tables and columns that the statement does not use. The first case drops all keys,
 * the second keeps only unique and foreign keys, and the third keeps all keys. A key that is kept also keeps
 * its columns.
 */
function* withSmallerSchema({ tables, statement }: Case): Iterable<Case> {
  for (const kept of [/^$/, /^(?:UNIQUE|FOREIGN)/, /./]) {
    const keysOf = (table: Table): string[] => table.keys.filter((key) => kept.test(key));
    const text = `id t ${textOf(statement)} ${tables.flatMap(keysOf)} ${tables.flatMap(triggerSql)}`;
    const words = new Set(text.split(/\W+/));
    const smaller = tables.filter(({ name }) => words.has(name)).map((table) => {
      if (EMPTY_TABLES.some(({ name }) => name === table.name)) return table;
      const isUsed = (_: unknown, at: number): boolean => words.has(table.columns[at]!.name);
      const rows = table.rows.map((row) => row.filter(isUsed));
      return { ...table, columns: table.columns.filter(isUsed), keys: keysOf(table), rows };
    });
    if (isSame(smaller, tables)) return;
    yield { statement, tables: smaller };
  }
}
