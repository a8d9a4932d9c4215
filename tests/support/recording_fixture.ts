/** Checks recorded queries against ordinary ones, without a node. */
import { deepStrictEqual, strictEqual } from "node:assert/strict";
import { Buffer } from "node:buffer";
import type { LogIndex, PageNumber } from "../../core/base/ids.ts";
import { schemaCookieOf } from "../../core/pages/database_header.ts";
import { BtreePage, PageType } from "../../core/sql/changes/btree_file.ts";
import type { EngineName } from "../../core/sql/engine.ts";
import type { ViewSource } from "../../core/sql/page_source.ts";
import type { ReaderSession } from "../../core/sql/reader_session.ts";
import { type MarkKey, marksOf, newMarkKey, WHOLE_PAGE } from "../../core/sql/recording/cell_marks.ts";
import { PageCopies } from "../../core/sql/recording/page_copies.ts";
import type { ReadSet } from "../../core/sql/recording/page_recording.ts";
import type { SqlParameters } from "../../core/sql/values.ts";
import { schemaChange } from "./change_workload.ts";
import { LIVE_SCHEMA, randomChange, randomQuery } from "./live_workload.ts";
import { MemoryPages } from "./memory_pages.ts";
import { moduleText } from "./module_text.ts";
import { deployModule } from "./script_module.ts";
import { SeededRandom } from "./seeded_random.ts";
import { decodeJson, queryJson, SqlDatabase } from "./sql_database.ts";

/** A procedure that runs a list of statements, and catches their errors. */
const EACH =
  "each: (list) => list.map((sql) => { try { return ask(sql); } catch (error) { return error.code; } })";

export function callEach(...statements: string[]): string {
  return `CALL m.each('${JSON.stringify(statements).replaceAll("'", "''")}')`;
}

/** Reports changed pages as a node does, so that SQLite keeps all other pages cached. */
class TrackedPages extends MemoryPages {
  override source(): ViewSource {
    const changedBetween = (one: LogIndex, other: LogIndex) =>
      this.pageCountAt(one) !== this.pageCountAt(other)
        ? undefined
        : one === other
        ? []
        : numbersTo(this.pageCountAt(one)).filter((page) =>
          this.pageAt(page, one) !== this.pageAt(page, other)
        );
    return Object.assign(super.source(), { changedBetween });
  }
}

function numbersTo(pageCount: number): PageNumber[] {
  return Array.from({ length: pageCount }, (_, i) => i + 1);
}

interface Run {
  readonly index: LogIndex;
  readonly rows: unknown;
  readonly reads: ReadSet | undefined;
}

export class RecordingFixture {
  readonly #copies = new PageCopies();
  readonly #key: MarkKey;
  readonly #marks = new WeakMap<Uint8Array, ReadonlySet<number>>();

  /** @param oracle a session that never records */
  constructor(
    readonly database: SqlDatabase,
    readonly reader: ReaderSession,
    readonly oracle: ReaderSession,
  ) {
    this.#key = newMarkKey(database.random);
  }

  /** @param start a page size, or a database file */
  static async open(
    engine: EngineName,
    start: number | Uint8Array,
    cacheKib = 2_000,
  ): Promise<RecordingFixture> {
    const pages = typeof start === "number" ? new TrackedPages(start) : MemoryPages.fromFile(start, 1);
    const database = await SqlDatabase.open({ engine, pages });
    const [reader, oracle] = [await database.openReader({ cacheKib }), await database.openReader()];
    for (const session of [database.writer, reader, oracle]) await session.prepareCalls();
    deployModule(database, "m", moduleText(EACH, ["each"]));
    return new RecordingFixture(database, reader, oracle);
  }

  rows(sql: string, session = this.oracle): unknown {
    return queryJson(session, sql, [], this.database.pages.tip).rows;
  }

  record(sql: string, parameters: SqlParameters = [], deadlineMs = Infinity): Run {
    const index = this.database.pages.tip;
    const job = {
      sql,
      parameters,
      viewIndex: index,
      deadlineMs,
      format: "json",
      rowShape: "arrays",
    } as const;
    const { fields, reads } = this.reader.queryRecording(job, this.#copies, this.#key);
    return { index, reads, rows: decodeJson(fields.bytes).rows };
  }

  /** Applies the weakest rule that the read set allows. A node also reruns queries for other reasons. */
  isCurrent({ index, reads }: Run): boolean {
    const { pages } = this.database;
    const cookieAt = (at: LogIndex): number => schemaCookieOf(pages.pageAt(1, at)!);
    if (reads === undefined || cookieAt(index) !== cookieAt(pages.tip)) return false;
    return reads.pages.every((page, i) => {
      const [before, now] = [pages.pageAt(page, index)!, pages.pageAt(page, pages.tip)!];
      if (before === now) return true;
      const mark = reads.marks[i] ?? WHOLE_PAGE;
      return mark === WHOLE_PAGE ? Buffer.compare(before, now) === 0 : this.#marksOf(now).has(mark);
    });
  }

  #marksOf(bytes: Uint8Array): ReadonlySet<number> {
    if (!Object.values<number>(PageType).includes(bytes[0]!)) return new Set();
    if (!this.#marks.has(bytes)) {
      this.#marks.set(bytes, marksOf(new BtreePage(0, bytes, bytes.length), this.#key));
    }
    return this.#marks.get(bytes)!;
  }

  async rollBackTo(index: LogIndex): Promise<void> {
    const { pages, writer } = this.database;
    const changed = numbersTo(pages.pageCountAt(index))
      .filter((page) => pages.pageAt(page, index) !== pages.pageAt(page, pages.tip))
      .map((pageNumber) => ({
        pageNumber,
        bytes: pages.pageAt(pageNumber, index) ?? new Uint8Array(pages.pageSize),
      }));
    pages.append(pages.tip + 1, changed, pages.pageCountAt(index));
    writer.close();
    await this.database.reopenWriter();
  }

  [Symbol.dispose](): void {
    for (const each of [this.reader, this.oracle, this.database]) each.close();
  }
}

/** After each step of a random workload, compares every result with an ordinary query. Returns the counts. */
export async function compareWithReruns(engine: EngineName, seed: number, steps: number) {
  const random = new SeededRandom(seed);
  // With the smaller cache, SQLite evicts and rereads split leaves.
  using fixture = await RecordingFixture.open(
    engine,
    [512, 4_096, 1_024, 65_536][seed % 4]!,
    random.pick([4, 2_000]),
  );
  const { database } = fixture;
  database.batch([...LIVE_SCHEMA, ...Array.from({ length: 120 }, () => randomChange(random, 0))]);
  const queries = Array.from(
    { length: 120 },
    (_, i) => i % 20 === 0 ? callEach(randomQuery(random), randomQuery(random)) : randomQuery(random),
  );
  const runs = queries.map((sql) => fixture.record(sql));
  const totals = { kept: 0, reruns: 0 };
  for (let step = 1, schemaChanges = 0; step <= steps; step++) {
    if (step % 20 === 0) {
      database.execute(
        step % 60 === 20 ? "ANALYZE" : step % 60 === 40 ? "VACUUM" : schemaChange(random, schemaChanges++),
      );
    } else if (step % 20 === 19) await fixture.rollBackTo(database.pages.tip - random.integer(1, 4));
    else database.batch(Array.from({ length: random.pick([1, 1, 4]) }, () => randomChange(random, step)));
    queries.forEach((sql, i) => {
      const isKept = fixture.isCurrent(runs[i]!);
      if (!isKept) runs[i] = fixture.record(sql);
      totals[isKept ? "kept" : "reruns"]++;
      strictEqual(
        JSON.stringify(runs[i]!.rows),
        JSON.stringify(fixture.rows(sql)),
        `${engine}, seed ${seed}, step ${step}: ${sql}`,
      );
    });
    const ordinary = random.pick(queries);
    deepStrictEqual(fixture.rows(ordinary, fixture.reader), fixture.rows(ordinary));
  }
  return totals;
}
