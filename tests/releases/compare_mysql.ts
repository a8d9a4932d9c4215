/** Runs the MySQL tester's statements and schedules, with a release in the place of MySQL. */
import { reportOf } from "../mysql/differential/compare.ts";
import { linesOf, runSchedule, type Schedule, type Transcript } from "../mysql/differential/schedules.ts";
import { Connection, startReference } from "../mysql/differential/servers.ts";
import { type Case, textOf } from "../mysql/differential/statement.ts";
import { type Judgment, outcomeOf, Tester } from "../mysql/differential/tester.ts";
import { differenceOf, isDefinite, isSame } from "../mysql/differential/verdict.ts";
import type { Result } from "../mysql/packet_client.ts";
import { Corrections } from "./announced.ts";
import type { Versions } from "./release_node.ts";

const SHRINKS_MAX = 3;
const CORRECTED = "a corrected wrong result";

interface ReleaseTesterDeps {
  readonly release: Connection;
  readonly present: Connection;
  readonly corrections: Corrections;
  /** Returns a connection to MySQL, which is needed only to confirm a correction. */
  readonly mysql: () => Promise<Connection>;
}

class ReleaseTester extends Tester {
  protected override readonly reference: string = "release";
  readonly #deps: ReleaseTesterDeps;

  constructor(deps: ReleaseTesterDeps) {
    super(
      { walraft: deps.present, mysql: deps.release, mariadb: undefined, release: undefined },
      SHRINKS_MAX,
    );
    this.#deps = deps;
  }

  protected override async judge(tested: Case): Promise<Judgment> {
    const { release, present, corrections, mysql } = this.#deps;
    const { statement } = tested;
    const [expected, actual] = await Promise.all([outcomeOf(release, tested), outcomeOf(present, tested)]);
    if (![expected, actual].some(({ result }) => isDefinite(statement, result))) {
      return { verdict: "discarded", reason: "", expected, actual };
    }
    const reason = differenceOf(statement, expected, actual) ??
      metadataDifference(expected.result, actual.result);
    if (reason === undefined) return { verdict: "equal", reason: "", expected, actual };
    if (corrections.namesMysql(textOf(statement))) {
      const correct = await outcomeOf(await mysql(), tested);
      if (!isDefinite(statement, correct.result)) {
        return { verdict: "discarded", reason: "", expected, actual };
      }
      if (differenceOf(statement, correct, actual) === undefined) {
        return { verdict: "documented", reason: CORRECTED, expected, actual };
      }
    }
    return { verdict: "failed", reason, expected, actual };
  }

  protected override async allowance(
    { steps }: Schedule,
    _: Transcript,
    actual: Transcript,
  ): Promise<string | undefined> {
    const { corrections, mysql } = this.#deps;
    if (!corrections.namesMysql(steps.map(({ sql }) => `${sql};`).join(" "))) return undefined;
    return isSame(linesOf(await runSchedule(await mysql(), steps)), linesOf(actual)) ? CORRECTED : undefined;
  }
}

/** Drivers convert values by their column's type, so two versions must also agree on the metadata. */
function metadataDifference(before: Result, now: Result): string | undefined {
  if ("columns" in before && "columns" in now && !isSame(before.columns, now.columns)) {
    return "different columns";
  }
  return "insertId" in before && "insertId" in now && before.insertId !== now.insertId
    ? "different insert ID"
    : undefined;
}

/** @returns the tester's report if it found a difference that is not a listed correction */
export async function compareMysql(versions: Versions, seed: number, statements: number): Promise<string[]> {
  await using stack = new AsyncDisposableStack();
  const database = `diff_${crypto.randomUUID().slice(0, 8)}`;
  const open = async (port: number): Promise<Connection> =>
    stack.use(await Connection.open("walraft", port, database));
  const openMysql = async (): Promise<Connection> =>
    stack.use(await Connection.open("MySQL", await startReference("MySQL", stack), database));
  let mysql: Promise<Connection> | undefined;
  const tester = new ReleaseTester({
    release: await open(versions.release.mysqlPort),
    present: await open(versions.present.mysqlPort),
    corrections: new Corrections(),
    mysql: () => mysql ??= openMysql(),
  });
  await tester.run(seed, statements);
  return tester.counts.failed === 0 ? [] : [reportOf(tester)];
}
