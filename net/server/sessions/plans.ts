/**
 * Lets every protocol decide once how to run a statement. A plan holds either decisions that follow from the SQL alone
 * (`plannedByText`), or decisions that are valid while a version number is unchanged (`VersionedPlan`).
 *
 * A plan never holds the outcome of a token check or the location of a database. Those are checked on every run.
 */
import { assert } from "../../../core/base/assert.ts";
import { RecentMap } from "../../../core/base/collections/recent_map.ts";

/** Longer SQL is mostly bulk inserts, which seldom repeat. */
export const PLANNED_LENGTH_MAX = 4_096;
/** The total length of the SQL in one cache, which then takes a few MiB. */
const KEPT_LENGTH_MAX = 512 * 1024;
/** Shorter SQL counts as this long because of an entry's fixed overhead. */
const WEIGHT_MIN = 256;

let isChecking = false;

/** For tests: from now on, each reuse of a plan also decides again, and fails if the decisions differ. */
export function checkPlans(): void {
  isChecking = true;
}

/** Caches a function of a statement's SQL for all connections. Its results must never be modified. */
export function plannedByText<Plan extends object>(decide: (sql: string) => Plan): (sql: string) => Plan {
  const plans = new RecentMap<string, Plan>(KEPT_LENGTH_MAX);
  return (sql) => {
    if (sql.length > PLANNED_LENGTH_MAX) return decide(sql);
    const kept = plans.get(sql);
    if (kept !== undefined) {
      if (isChecking) requireSame(describe(kept), describe(decide(sql)));
      return kept;
    }
    // The SQL may be a substring, which would keep its whole request in memory. Concatenating copies it.
    const copy = ` ${sql}`.slice(1);
    const plan = decide(copy);
    plans.set(copy, plan, Math.max(sql.length, WEIGHT_MIN));
    return plan;
  };
}

export interface Versioned {
  /** Increases whenever a decision could change. It is undefined while changes cannot be tracked. */
  readonly version?: number | undefined;
}

/** One statement's plan on one connection. */
export class VersionedPlan<Plan extends object> {
  readonly #source: Versioned;
  #kept: Plan | undefined;
  #version: number | undefined;

  constructor(source: Versioned) {
    this.#source = source;
  }

  /** @param isStillValid if the version has changed, a test that is cheaper than `decide` */
  get(decide: () => Plan, isStillValid?: (plan: Plan) => boolean): Plan {
    const { version } = this.#source;
    const isCurrent = version !== undefined && version === this.#version;
    let plan = this.#kept;
    if (plan === undefined || (!isCurrent && isStillValid?.(plan) !== true)) plan = decide();
    else if (isChecking) this.#check(plan, version, decide);
    this.#version = version;
    return this.#kept = plan;
  }

  /** The latest plan, which may be outdated. */
  get kept(): Plan | undefined {
    return this.#kept;
  }

  forget(): void {
    this.#kept = undefined;
  }

  #check(plan: Plan, version: number | undefined, decide: () => Plan): void {
    let decided: string;
    try {
      decided = describe(decide());
    } catch (error) {
      // Something that the plan depends on may have expired during the check.
      if (version === undefined || this.#source.version !== version) return;
      decided = String(error);
    }
    requireSame(describe(plan), decided);
  }
}

function requireSame(kept: string, decided: string): void {
  assert(kept === decided, () => `A plan is stale. Kept: ${kept}. Decided again: ${decided}`);
}

/** Functions are not compared, because each decision creates new ones. */
function describe(plan: object): string {
  return JSON.stringify(plan, (_, value: unknown): unknown => {
    if (typeof value === "function") return "function";
    if (typeof value === "bigint") return `${value}n`;
    return value instanceof Map || value instanceof Set ? [...value] : value;
  });
}
