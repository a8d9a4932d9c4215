/** Compares databases that were created by native SQLite. */
import { DatabaseSync } from "node:sqlite";
import { compareDatabases } from "../../core/sql/diff/compare_databases.ts";
import type { DiffResult, DiffTask, SchemaDiff, TableDiff } from "../../core/sql/diff/diff_types.ts";
import type { EngineName } from "../../core/sql/engine.ts";
import type { PageSource } from "../../core/sql/page_source.ts";
import { enginesOf } from "../../core/sql/wasm/load_engine.ts";
import { ManualClock } from "./manual_clock.ts";
import { MemoryPages } from "./memory_pages.ts";
import { SeededRandom } from "./seeded_random.ts";

export type CompareOptions = Partial<Parameters<typeof compareDatabases>[2]>;

export interface Counted extends Pick<DiffResult, "unlisted"> {
  readonly schema: readonly SchemaDiff[];
  readonly tables: readonly TableDiff[];
}

export function pagesOf(script: string): PageSource {
  const path = Deno.makeTempFileSync();
  try {
    const made = new DatabaseSync(path);
    made.exec(`PRAGMA synchronous = off; PRAGMA journal_mode = memory; ${script}`);
    made.close();
    const file = Deno.readFileSync(path);
    return (file.length === 0 ? new MemoryPages() : MemoryPages.fromFile(file, 1)).source();
  } finally {
    Deno.removeSync(path);
  }
}

export class ComparedFiles {
  /** The number of pages that the last task read. */
  readCount = 0;
  readonly #sources: readonly [PageSource, PageSource];
  readonly #options: Parameters<typeof compareDatabases>[2];

  /** `from` and `to` are the SQL scripts that create the two databases. */
  constructor(from: string, to: string, engine?: EngineName, options: CompareOptions = {}) {
    this.#sources = [this.#counted(pagesOf(from)), this.#counted(pagesOf(to))];
    this.#options = {
      engineFor: enginesOf(engine),
      clock: new ManualClock(),
      random: new SeededRandom(1),
      cancel: { isCancelled: () => false },
      deadlineMs: Number.MAX_SAFE_INTEGER,
      ...options,
    };
  }

  #counted(source: PageSource): PageSource {
    return {
      pageSize: source.pageSize,
      pageCount: () => source.pageCount(),
      readPage: (page, into) => (this.readCount++, source.readPage(page, into)),
    };
  }

  run(task: DiffTask): Promise<DiffResult> {
    this.readCount = 0;
    return compareDatabases(this.#sources, task, this.#options);
  }

  async count(rowsMax = 100, table?: string): Promise<Counted> {
    const { answer, unlisted } = await this.run({ kind: "count", rowsMax, table });
    return { ...answer, unlisted } as Counted;
  }
}
