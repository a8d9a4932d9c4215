import type { ByteBudget } from "./buffer_limits.ts";
import { isWithinDatabaseShare } from "./fair_share.ts";

/** Requests that have no known database share the budget as if they had one database with this name. */
export const NO_DATABASE = "";

/** A node-wide memory budget that no single database can use up. See "Budgets" in net/server/README.md. */
export class SharedBudget implements ByteBudget {
  readonly bytesMax: number;
  readonly isLowered: boolean;
  readonly #onChange: ((bytes: number) => void) | undefined;
  readonly #byDatabase = new Map<string, number>();
  #bytes = 0;

  /** @param onChange receives the new total */
  constructor(
    { bytesMax, isLowered = false }: Omit<ByteBudget, "bytes">,
    onChange?: (bytes: number) => void,
  ) {
    this.bytesMax = bytesMax;
    this.isLowered = isLowered;
    this.#onChange = onChange;
  }

  /** The total. Changing it directly charges no database. */
  get bytes(): number {
    return this.#bytes;
  }

  set bytes(bytes: number) {
    this.#bytes = bytes;
    this.#onChange?.(bytes);
  }

  get byDatabase(): ReadonlyMap<string, number> {
    return this.#byDatabase;
  }

  heldBy(database: string | undefined): number {
    return database === undefined ? 0 : this.#byDatabase.get(database) ?? 0;
  }

  /** Charges bytes, or releases them if the number is negative. */
  add(database: string | undefined, bytes: number): void {
    this.bytes += bytes;
    if (database === undefined || bytes === 0) return;
    const held = this.heldBy(database) + bytes;
    if (held === 0) this.#byDatabase.delete(database);
    else this.#byDatabase.set(database, held);
  }

  /**
   * Whether a database may take more bytes.
   * @param chargedBytes the part of the same request that is already charged. One request may use the whole budget.
   */
  allows(database: string | undefined, bytes: number, chargedBytes = 0): boolean {
    const own = Math.max(0, this.heldBy(database) - chargedBytes);
    // The last byte needs a free place, like one unit of any other resource.
    return isWithinDatabaseShare(this.bytesMax, this.#bytes + bytes - 1, own);
  }
}
