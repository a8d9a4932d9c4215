import { clientDeps } from "../../client.ts";
import { Database } from "../../database.ts";
import { invalidArgument } from "../../walraft_error.ts";
import { durationMs } from "../more_facts.ts";
import type { Module, ModuleInDefault } from "../procedure_types.ts";
import { LocalNode } from "./local_node.ts";

/** A database in this process, with the calls of one in a cluster. */
export class LocalDatabase extends Database {
  readonly #node: LocalNode;

  /** Use `local`. */
  constructor(node: LocalNode) {
    const { runner, defaults } = clientDeps("http://local.invalid", {
      discover: false,
      attemptsMax: 1,
      fetch: node.fetch,
    });
    super("local", runner, defaults);
    this.#node = node;
  }

  /**
   * Lets time pass at once, such as `"90s"` or a number of milliseconds: timers run for each of their moments on the way, delayed jobs
   * become due, and cached values expire.
   *
   * @throws WalraftError of the first timer that fails; the time stays at its moment
   */
  async advance(time: number | string): Promise<void> {
    const ms = typeof time === "number" ? time : durationMs(time);
    if (ms === undefined || !Number.isSafeInteger(ms) || ms < 0) {
      throw invalidArgument(
        `Cannot advance by ${
          JSON.stringify(time)
        }: write milliseconds, or a count and its unit, such as "5m"`,
      );
    }
    await this.#node.advance(ms);
  }

  override close(): void {
    this.#node.close();
  }
}

/**
 * Runs modules without a node, for tests: `const db = local({ orders })`, then `db.module<typeof orders>("orders")`, `db.jobs` and all
 * other calls that `connect(…).database(…)` gives.
 *
 * @param path of a file that SQLite has or makes. Default: in memory
 * @throws Error when a migration of a module fails
 */
export function local(
  modules: { readonly [name: string]: Module | ModuleInDefault } = {},
  path = ":memory:",
): LocalDatabase {
  const found = Object.entries(modules).map(([name, module]) =>
    [name, "default" in module ? module.default : module] as const
  );
  return new LocalDatabase(new LocalNode(path, Object.fromEntries(found)));
}
