/**
 * Decides which triggers a write with `hasMysqlRules` fires. In MySQL, foreign key actions fire no triggers, REPLACE
 * fires delete triggers, and ON UPDATE CURRENT_TIMESTAMP skips a column that the statement assigns. The decision is
 * made per statement, so a statement fails if a foreign key action reaches a trigger that it can also fire directly.
 */
import { eventOf, GUARD, type StoredTrigger, timestampOf } from "../../sql_text/mysql_triggers.ts";
import { foldCase, nameOf, tokensOf } from "../../sql_text/sql_tokens.ts";
import { quoteName } from "../../sql_text/quote_name.ts";
import { rejected } from "../sql_errors.ts";
import type { RowAccess, SkippedTriggers } from "./statement_policy.ts";

export interface TriggerPlan {
  readonly skipped: SkippedTriggers;
  /** Whether `recursive_triggers` must be on, because SQLite fires delete triggers for REPLACE only then. */
  readonly isRecursive: boolean;
  /** The definitions of temporary triggers, after their names, that must exist while the statement runs. */
  readonly watches: readonly string[];
}

/** A foreign key. Its column names are listed in the same order. */
export interface ChildKey {
  readonly parent: string;
  readonly from: readonly string[];
  readonly to: readonly string[];
  readonly onDelete: string;
  readonly onUpdate: string;
}

/** Returns a table's `ChildKey`s as one JSON array. */
export const CHILD_KEYS = `SELECT json_group_array(json(key)) FROM (SELECT json_object('parent', "table",
    'from', json_group_array("from"), 'onDelete', on_delete, 'onUpdate', on_update, 'to', json_group_array(
      coalesce("to", (SELECT p.name FROM pragma_table_info(f."table", 'main') p WHERE p.pk = f.seq + 1), ''))) AS key
  FROM pragma_foreign_key_list(?1, 'main') f GROUP BY id)`;

interface Trigger extends StoredTrigger {
  /** The table's name in lowercase. */
  readonly table: string;
  readonly event: string;
  readonly hasGuard: boolean;
  readonly timestamp: ReturnType<typeof timestampOf>;
}

export class TriggerRules {
  readonly #triggers: readonly Trigger[];
  /** Whether any trigger follows MySQL's rules. */
  readonly isNeeded: boolean;
  readonly #keysOf: (table: string) => readonly ChildKey[];

  constructor(
    triggers: readonly (StoredTrigger & { readonly table: string })[],
    keysOf: (table: string) => readonly ChildKey[],
  ) {
    this.#keysOf = keysOf;
    this.#triggers = triggers.map((each) => ({
      ...each,
      table: foldCase(each.table),
      event: eventOf(each.sql),
      hasGuard: each.sql.includes(`WHEN ${GUARD}`),
      timestamp: timestampOf(each),
    }));
    this.isNeeded = this.#triggers.some(followsMysql);
  }

  /**
   * @returns undefined if SQLite's own rules give the same result
   * @throws NodeError
   */
  planOf(sql: string, writes: readonly RowAccess[]): TriggerPlan | undefined {
    const tables = new Set(writes.map(({ table }) => foldCase(table)));
    const triggers = this.#triggers.filter(({ table }) => tables.has(table));
    if (!triggers.some(followsMysql)) return undefined;
    const fired = new Set<Trigger>();
    let isRecursive = false;
    const fire = (text: string, own: readonly RowAccess[]): void => {
      for (const trigger of triggers) {
        const { table, event, timestamp, hasGuard } = trigger;
        const changes = own.filter((write) => foldCase(write.table) === table);
        const isReplaced = event === "DELETE" && changes.some((write) => write.event === "INSERT") &&
          countOf("REPLACE", table, text) > 0;
        isRecursive ||= isReplaced && hasGuard;
        if (!isReplaced && !changes.some((write) => write.event === event)) continue;
        const assigned = changes.filter(({ column }) =>
          timestamp && foldCase(column) === foldCase(timestamp.column)
        );
        // A trigger's body may update the table several times.
        const isKept = assigned.length > 0 &&
          (text === sql || assigned.length >= countOf("UPDATE", table, text));
        if (!isKept) fired.add(trigger);
      }
    };
    fire(sql, ownWrites(sql, writes));
    const selfFiring: Trigger[] = [];
    for (const trigger of fired) {
      const body = writes.filter((write) => write.trigger === trigger.name);
      const isOwn = ({ table }: RowAccess): boolean => foldCase(table) === trigger.table;
      if (body.some((write) => isOwn(write) && write.event === trigger.event)) selfFiring.push(trigger);
      // MySQL's triggers write to their own table only to imitate a change to the new row.
      fire(trigger.sql, followsMysql(trigger) ? body.filter((write) => !isOwn(write)) : body);
    }
    if (isRecursive) selfFiring.forEach(requireFinite);
    const skipped = triggers.filter((trigger) =>
      followsMysql(trigger) && !fired.has(trigger) &&
      writes.some(({ table, event }) => event === trigger.event && foldCase(table) === trigger.table)
    );
    // A statement that changes only one table has no foreign key action that `watchesOf` covers.
    const watches = tables.size === 1
      ? []
      : [...fired].filter(followsMysql).flatMap((trigger) => this.#watchesOf(trigger, writes));
    if (skipped.length === 0 && !isRecursive && watches.length === 0) return undefined;
    return {
      skipped: new Map(skipped.map(({ name, hasGuard }) => [name, hasGuard ? "guard" : "columns"])),
      isRecursive,
      watches: [...new Set(watches)],
    };
  }

  /**
   * Returns triggers that fail the statement if a foreign key action would fire `trigger`. An action runs after the
   * referenced key is gone, which distinguishes its rows from those that a statement changes directly.
   */
  #watchesOf({ table, event }: Trigger, writes: readonly RowAccess[]): readonly string[] {
    const actions = writes.filter((write, at) =>
      at > 0 && write.trigger === "" && write.event === event && foldCase(write.table) === table
    );
    if (actions.length === 0) return [];
    return this.#keysOf(table).filter(({ parent, from, to, onDelete, onUpdate }) => {
      const has = (names: readonly string[], { column }: RowAccess): boolean =>
        names.some((name) => foldCase(name) === foldCase(column));
      const changes = writes.filter((write) => foldCase(write.table) === foldCase(parent));
      // The MySQL protocol checks a statement's actions within its own table.
      if (foldCase(parent) === table && foldCase(writes[0]!.table) === table) return false;
      // An INSERT may replace the referenced row.
      const deletes = changes.some((write) => write.event !== "UPDATE");
      if (event === "DELETE") return deletes && onDelete === "CASCADE";
      return actions.some((write) => has(from, write)) &&
        ((deletes && onDelete.startsWith("SET")) ||
          (/^(?:SET|CASCADE)/.test(onUpdate) && changes.some((write) => has(to, write))));
    }).map((key) => watchOf(table, event, key));
  }
}

function watchOf(table: string, event: string, { parent, from, to }: ChildKey): string {
  const old = from.map((name) => `OLD.${quoteName(name)}`);
  const message =
    `MySQL error 1235 (42000): A foreign key action would fire a trigger or ON UPDATE clause of ${table}, which ` +
    `this statement can also fire directly; first delete or update the rows of ${table} that refer to ${parent}`;
  return `BEFORE ${event === "DELETE" ? event : `UPDATE OF ${from.map(quoteName)}`} ON main.${
    quoteName(table)
  } ` +
    `WHEN ${old.join(" NOTNULL AND ")} NOTNULL AND NOT EXISTS (SELECT 1 FROM main.${
      quoteName(parent)
    } AS parent ` +
    `WHERE (${to.map(quoteName)}) = (${old})) BEGIN SELECT RAISE(ABORT, '${
      message.replaceAll("'", "''")
    }'); END`;
}

export function isSamePlan(one: TriggerPlan | undefined, other: TriggerPlan | undefined): boolean {
  const namesOf = (plan: TriggerPlan | undefined): string =>
    JSON.stringify([[...plan?.skipped.keys() ?? []], plan?.watches ?? []]);
  return one === other || (one?.isRecursive === other?.isRecursive && namesOf(one) === namesOf(other));
}

function followsMysql({ hasGuard, timestamp }: Trigger): boolean {
  return hasGuard || timestamp !== undefined;
}

/** Returns the writes that the statement makes directly, rather than through triggers or foreign key actions. */
function ownWrites(sql: string, writes: readonly RowAccess[]): readonly RowAccess[] {
  const { table, event } = writes[0]!;
  return writes.filter((write) =>
    write.trigger === "" && write.table === table &&
    (write.event === event ||
      (write.event === "UPDATE" && event === "INSERT" && /\bDO\s+UPDATE\b/i.test(sql)))
  );
}

/** Counts the statements in `sql` that replace or update rows of a table. An upsert counts as an update. */
function countOf(verb: "REPLACE" | "UPDATE", table: string, sql: string): number {
  if (!new RegExp(verb, "i").test(sql)) return 0;
  let [count, previous, target, isReplace, needsTarget] = [0, "", "", false, false];
  for (const token of tokensOf(sql)) {
    const word = token.text.toUpperCase();
    if (word === "INTO" || (word === "UPDATE" && previous !== "DO")) {
      [isReplace, needsTarget] = [previous === "REPLACE", true];
    } else if (needsTarget && word !== "OR" && previous !== "OR" && word !== "." && sql[token.end] !== ".") {
      [target, needsTarget] = [foldCase(nameOf(token)), false];
      if (verb === "REPLACE" && isReplace && target === table) count += 1;
    } else if (verb === "UPDATE" && word === "SET" && target === table) count += 1;
    previous = word;
  }
  return count;
}

/** Rejects a trigger that writes to its own table and would fire itself with `recursive_triggers`. */
function requireFinite({ name, sql, hasGuard, timestamp }: Trigger): void {
  if (hasGuard || (timestamp !== undefined && sql.includes(`IS NOT ${timestamp.now}`))) return;
  throw rejected(
    `REPLACE cannot fire delete triggers, because the trigger ${name} would then fire itself; ` +
      "use DELETE and INSERT, or drop and recreate that trigger or ON UPDATE clause through MySQL",
  );
}
