/** The differences between the commands that run scripts. */
export interface ScriptRules {
  /**
   * The unit of each commit: each of the script's transactions, a batch of a fixed size, or the whole script.
   * Only with `transaction` must BEGIN and COMMIT be paired.
   */
  readonly unit: "transaction" | "batch" | "script";
  /** The maximum number of statements in a `batch` unit. */
  readonly batchStatements?: number;
  /** Whether a transaction that runs with foreign keys off fails if it orphans rows. */
  readonly checksOrphans: boolean;
  /** Whether a transaction may be larger than one request. */
  readonly allowsLarge: boolean;
}

export const SCRIPT_RULES = {
  shell: { unit: "transaction", checksOrphans: true, allowsLarge: true },
  // The user must be able to confirm a whole transaction before it takes the write lock.
  console: { unit: "transaction", checksOrphans: true, allowsLarge: false },
  load: { unit: "batch", checksOrphans: false, allowsLarge: true },
  migrate: { unit: "script", checksOrphans: true, allowsLarge: false },
} as const satisfies Record<string, ScriptRules>;
