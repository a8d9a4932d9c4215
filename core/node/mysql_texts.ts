import type { MemoryShares } from "../base/resources/memory_budget.ts";
import type { KeptText } from "../service/statistics.ts";
import { READ_LENGTH_MAX } from "../sql/statistics/normalized_text.ts";
import { keyOf } from "../sql/statistics/tally.ts";
import { addToHash, EMPTY_HASH, textHash } from "../sql/statistics/text_hash.ts";

interface Entry {
  readonly ids: readonly string[];
  readonly text: string;
  isKept: boolean;
}

/** Enough for several thousand statements. */
const BYTES = { max: 4 * 1024 * 1024, shareOfBudget: 1 / 512, perEntry: 512 };
/** Limits the characters that the main thread normalizes if clients keep sending new statements. */
const CREDIT = { max: 512 * 1024, perTick: 2 * 1024 };
const CODE = { quote: 39, zero: 48, nine: 57, firstLetter: 65 };

/** Identifies a statement between nodes. */
export function statementId({ database, key }: { readonly database: string; readonly key: string }): string {
  return `${database} ${textHash(key)}`;
}

/**
 * Remembers the MySQL statements that this node translated. Reports look them up, so requests do not have to carry
 * them to the node that runs the translation. The oldest text is evicted, and returns with its next run.
 */
export class MysqlTexts {
  readonly #byShape = new Map<string, Entry>();
  readonly #bytesMax: number;
  #bytes = 0;
  #credit = CREDIT.max;

  constructor(memory: Pick<MemoryShares, "totalBytes"> | undefined) {
    this.#bytesMax = Math.min(BYTES.max, (memory?.totalBytes ?? Infinity) * BYTES.shareOfBudget);
  }

  get isEmpty(): boolean {
    return this.#byShape.size === 0;
  }

  tick(): void {
    this.#credit = Math.min(CREDIT.max, this.#credit + CREDIT.perTick);
  }

  /** See `Sql.keepMysqlText`. */
  add(database: string, sql: string, textOf: () => string): KeptText | undefined {
    if (this.#credit <= 0) return undefined;
    const read = sql.slice(0, READ_LENGTH_MAX);
    const shape = `${database} ${shapeOf(read)}`;
    const known = this.#byShape.get(shape);
    if (known !== undefined) return known;
    this.#credit -= read.length;
    // The key for broken quoting is omitted, because the words of such a statement may be parts of a value.
    const keys = sql.includes('"') ? [keyOf(sql, "exact"), keyOf(sql, "ambiguous")] : [keyOf(sql, "exact")];
    const entry = { ids: keys.map((key) => statementId({ database, key })), text: textOf(), isKept: true };
    this.#byShape.set(shape, entry);
    this.#bytes += bytesOf(entry);
    this.#evict();
    return entry;
  }

  find(ids: readonly string[]): [id: string, text: string][] {
    const missing = new Set(ids);
    const found: [string, string][] = [];
    for (const entry of this.#byShape.values()) {
      for (const id of entry.ids) if (missing.delete(id)) found.push([id, entry.text]);
    }
    return found;
  }

  #evict(): void {
    for (const [shape, entry] of this.#byShape) {
      if (this.#bytes <= this.#bytesMax) return;
      this.#byShape.delete(shape);
      this.#bytes -= bytesOf(entry);
      entry.isKept = false;
    }
  }
}

function bytesOf({ text }: Entry): number {
  return BYTES.perEntry + 2 * text.length;
}

/** Hashes SQL without its strings and numbers. This recognizes a statement much faster than normalizing it. */
function shapeOf(sql: string): number {
  let hash = EMPTY_HASH;
  let isInName = false;
  for (let at = 0; at < sql.length; at++) {
    const code = sql.charCodeAt(at);
    if (code < CODE.zero || code > CODE.nine) isInName = code >= CODE.firstLetter;
    // The number in ORDER BY 1 identifies a column.
    else if (!isInName && sql[at - 2] !== "Y" && sql[at - 2] !== "y") continue;
    hash = addToHash(hash, code);
    if (code === CODE.quote) at = sql.indexOf("'", at + 1);
    if (at < 0) break;
  }
  return hash;
}
