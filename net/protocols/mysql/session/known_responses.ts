import { RecentMap } from "../../../../core/base/collections/recent_map.ts";
import type { LogIndex } from "../../../../core/base/ids.ts";
import type { ClientStatement } from "../sql/client_statement.ts";

export interface DescribedColumn {
  readonly name: string;
  readonly declaredType: string | null;
}

interface Known {
  readonly columns: readonly DescribedColumn[];
  readonly schemaIndex: LogIndex;
  readonly untilMs: number;
}

const NAMES_SCHEMA = /\binformation_schema\b/i;
/** A schema change invalidates an entry sooner, unless this node has not received the change. */
const KNOWN_MS = 1_000;
const KNOWN_MAX = 200;
const KEY_LENGTH_MAX = 1_000;

/**
 * Caches the result columns of prepared queries. Applications prepare the same queries repeatedly, and
 * determining a query's columns costs as much as running a query. Drivers decode rows by these columns, so an outdated
 * entry would give wrong values.
 */
export class KnownResponses {
  /** Keyed by database and SQL text. */
  readonly #known = new RecentMap<string, Known>(KNOWN_MAX);

  /**
   * @param schemaIndex identifies the schema that `describe` would see, or is null if that is unknown
   * @returns an empty list if the columns are known only at run time or the statement is invalid
   */
  async columnsOf(
    { keyword, kind, text }: ClientStatement,
    database: string,
    schemaIndex: LogIndex | null,
    describe: () => Promise<readonly DescribedColumn[]>,
  ): Promise<readonly DescribedColumn[]> {
    const isQuery = kind === "read" && (keyword === "SELECT" || keyword === "WITH");
    if (!isQuery || NAMES_SCHEMA.test(text)) return [];
    const key = `${database}/${text}`;
    const nowMs = performance.now();
    const known = this.#known.get(key);
    if (known?.schemaIndex === schemaIndex && known.untilMs > nowMs) return known.columns;
    const columns = await describe().catch(() => []);
    if (schemaIndex !== null && key.length <= KEY_LENGTH_MAX) {
      this.#known.set(key, { columns, schemaIndex, untilMs: nowMs + KNOWN_MS });
    }
    return columns;
  }
}
