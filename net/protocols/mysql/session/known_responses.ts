import type { ClientStatement } from "../sql/client_statement.ts";

export interface DescribedColumn {
  readonly name: string;
  readonly declaredType: string | null;
}

interface Known {
  readonly columns: readonly DescribedColumn[];
  readonly untilMs: number;
}

const NAMES_SCHEMA = /\binformation_schema\b/i;
/** Others may change a table meanwhile. Clients read the columns of the answer itself, too. */
const KNOWN_MS = 1_000;
const KNOWN_MAX = 200;
const KEY_LENGTH_MAX = 1_000;

/** Columns of queries that a client has prepared: programs prepare the same ones again and again, and to ask costs as much as a query. */
export class KnownResponses {
  /** By databases and texts. */
  readonly #known = new Map<string, Known>();

  /** @returns nothing where only the run of a statement tells, or what is wrong with it */
  async columnsOf(
    { keyword, kind, text }: ClientStatement,
    database: string,
    describe: () => Promise<readonly DescribedColumn[]>,
  ): Promise<readonly DescribedColumn[]> {
    const isQuery = kind === "read" && (keyword === "SELECT" || keyword === "WITH");
    if (!isQuery || NAMES_SCHEMA.test(text)) return [];
    const key = `${database}/${text}`;
    const nowMs = performance.now();
    const known = this.#known.get(key);
    if (known !== undefined && known.untilMs > nowMs) return known.columns;
    const columns = await describe().catch(() => []);
    if (this.#known.size >= KNOWN_MAX) this.#known.clear();
    if (key.length <= KEY_LENGTH_MAX) this.#known.set(key, { columns, untilMs: nowMs + KNOWN_MS });
    return columns;
  }
}
