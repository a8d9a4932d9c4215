/**
 * Restores the counters and totals that triggers maintain, although later writes changed them again. The insert
 * triggers define what each row contributes. If a counter has changed by exactly as much as those contributions since
 * the entry, nothing else has set it, and the entry's share can be subtracted.
 */
import { quoteName } from "../../../core/sql_text/quote_name.ts";
import { foldCase } from "../../../core/sql_text/sql_tokens.ts";
import type { Remedy } from "./refusal.ts";
import { current, type RowSteps } from "./row_steps.ts";
import { type ReadAt, readShape, unlessSqlError } from "./schema.ts";
import {
  insertions,
  numbered,
  pairsEqual,
  quotedList,
  rowLabel,
  temporaryTable,
  valueLists,
} from "./sql_parts.ts";
import type { Phases, Step } from "./steps.ts";
import { isWord, nameAt, type Tokens, type Trigger, TriggerRows, updateOf } from "./trigger_text.ts";
import type { UndoChoices } from "./undo_choices.ts";

/** An insert trigger's assignment to a counter. */
interface Term {
  readonly trigger: Trigger;
  /** In lowercase. */
  readonly table: string;
  readonly column: string;
  /** The amount that the new row adds, with its sign, or else a query that counts all rows again. */
  readonly amount: Tokens;
  readonly isRecount: boolean;
  readonly where: Tokens;
}

export interface Counter extends Phases {
  /** The table's rows in the entry, if it changed any. */
  readonly rows: RowSteps | undefined;
  /** In lowercase. */
  readonly table: string;
  readonly column: string;
  /** The condition that the counter in the row `u` has only followed its sum since the entry. */
  readonly isCertain: string;
}

export interface CounterSearch {
  readonly read: ReadAt;
  readonly index: number;
  readonly triggers: readonly Trigger[];
  readonly groups: readonly RowSteps[];
  readonly choices: UndoChoices;
}

/** Sums of REAL values that differ by less than this share differ only by rounding. */
const ROUNDING = 1e-12;

/** Returns the counters that the undo affects. One that another counter adds up comes first. */
export async function findCounters(search: CounterSearch): Promise<Counter[]> {
  const { triggers, choices: { leave = [], restore = [] } } = search;
  const chosen = [...leave, ...restore].map(foldCase);
  const terms = triggers.flatMap(termsOf).filter(({ table }) => !chosen.includes(table));
  const pending = [...Map.groupBy(terms, ({ table, column }) => `${table}\0${column}`).values()];
  const counters: Counter[] = [];
  while (pending.length > 0) {
    const next = pending.findIndex((own) =>
      !own.some(({ trigger }) => pending.some((other) => other !== own && other[0]!.table === trigger.table))
    );
    const temporary = `temp.undo_sums_${counters.length}`;
    const counter = await counterOf(search, pending.splice(Math.max(next, 0), 1)[0]!, temporary);
    if (counter !== undefined) counters.push(counter);
  }
  return counters;
}

function termsOf(trigger: Trigger): Term[] {
  const updates = trigger.event === "INSERT"
    ? trigger.statements.flatMap((each) => updateOf(each) ?? [])
    : [];
  return updates.flatMap(({ table, assignments, where }) =>
    assignments.flatMap(({ column, value }): Term[] => {
      const words = value.map((_, at) => nameAt(value, at));
      const term = { trigger, table, column, where };
      const withDefault = (name: string): string[] => [name, "(", column, ",", "0", ")"];
      const start = [[column], [table, ".", column], withDefault("coalesce"), withDefault("ifnull")].find((
        form,
      ) => form.every((word, at) => word === words[at]) && /^[+-]$/.test(words[form.length] ?? ""));
      if (start !== undefined) return [{ ...term, amount: value.slice(start.length), isRecount: false }];
      const isRecount = isPlainAggregate(value);
      return isRecount ? [{ ...term, amount: value, isRecount }] : [];
    })
  );
}

/** Whether a value is only a count or a sum. Further arithmetic could give a parent without rows another value than 0. */
function isPlainAggregate(value: Tokens): boolean {
  const words = value.map((_, at) => nameAt(value, at));
  const start = /^(?:(?:coalesce|ifnull) \( )?\( select (?:(?:coalesce|ifnull) \( )?(?:count|sum|total) \(/;
  if (!start.test(words.join(" "))) return false;
  const { depth } = value[words.indexOf("select")]!;
  return !value.some((token) => token.depth <= depth && /^[-+*/|]$/.test(token.text));
}

/** Returns a query with the keys `kN` of the counter's rows, and the `amount` that each one should have. */
function sumsOf(terms: readonly Term[], keys: readonly string[]): string {
  const recount = terms.find(({ isRecount }) => isRecount);
  const amounts = (recount ? [recount] : terms).map(({ trigger, table, amount, isRecount, where }) => {
    const rows = new TriggerRows(`main.${quoteName(trigger.table)}`);
    const key = keys.map((name, at) => `+${quoteName(table)}.${quoteName(name)} AS k${at}`);
    const [value, when, condition] = [amount, isRecount ? [] : trigger.when, where].map((each) =>
      rows.expression(each)
    );
    return `SELECT ${isRecount ? "DISTINCT " : ""}${key.join(", ")}, ${value} AS amount ` +
      `FROM ${rows.source(isRecount)}, main.${quoteName(table)} WHERE ${when} AND ${condition}`;
  });
  const key = numbered("k", keys).join(", ");
  return `SELECT ${key}, coalesce(sum(amount), 0) AS amount FROM (${
    amounts.join(" UNION ALL ")
  }) GROUP BY ${key}`;
}

/**
 * The temporary table has each row's sums in four states, with signs: before and after the entry, and before and
 * after the undo. They cancel out, unless the undo skipped a row, or a later write changed a restored row's share.
 */
async function counterOf(
  search: CounterSearch,
  terms: readonly Term[],
  temporary: string,
): Promise<Counter | undefined> {
  const { read, index, groups, choices } = search;
  const { table, column } = terms[0]!;
  const rows = groups.find(({ rows }) =>
    foldCase(rows.table) === table && rows.keys[0] === rows.facts.keys[0]
  );
  const checksAllRows = mayChangeOtherSums(search, terms);
  const name = rows?.rows.facts.stored.find((each) => foldCase(each) === column);
  const isRestored = name !== undefined &&
    (rows!.rows.updatedColumns.has(name) || rows!.rows.counts.deleted > 0);
  // A restored row's rowid may change.
  if ((!isRestored && !checksAllRows) || (rows?.rows.isKeyless && rows.rows.counts.deleted > 0)) {
    return undefined;
  }
  const { keys } = rows?.rows ?? await readShape(read, index, table);
  const [sums, keyNames] = [sumsOf(terms, keys), numbered("k", keys)];
  const key = keyNames.join(", ");
  if (await unlessSqlError(read(index, `${sums} LIMIT 0`)) === undefined) return undefined;
  const recorded = rows === undefined ? [] : await readPastSums(read, index, sums, rows);
  const add = (state: string, amount: string): Step => ({
    sql: `INSERT INTO ${temporary} SELECT ${key}, '${state}', ${amount} FROM (${sums})`,
  });
  const before = [
    ...temporaryTable(temporary, [...keyNames, "state", "amount"], keyNames, insertions(temporary, recorded)),
    add("now", "-amount"),
    ...rows === undefined || name === undefined
      ? []
      : rebase(rows, name, temporary, terms.find(({ isRecount }) => isRecount)),
  ];
  const differences =
    `(SELECT ${key}, sum(amount) AS amount, max(state = 'certain') AS is_certain FROM ${temporary} ` +
    `GROUP BY ${key} HAVING abs(sum(amount)) > iif(typeof(sum(amount)) = 'real', max(abs(amount)) * ${ROUNDING}, 0)) d`;
  const hasOp = (ops: string): string =>
    rows === undefined ? "0" : `EXISTS (SELECT 1 FROM ${rows.rows.temporary} u ` +
      `WHERE ${pairsEqual(numbered("u.k", keys), numbered("d.k", keys))} AND u.op IN (${ops}))`;
  const isUntouched = `NOT ${hasOp("'insert', 'update', 'delete', 'skipped', 'omitted'")}`;
  // A deleted row's counter is uncertain if it was no number, such as a NULL that its trigger takes for 0.
  const isRestoredRow = hasOp(choices.keepEdited ? "'delete'" : "'update', 'delete'");
  const isUncertain = `${isRestoredRow} OR ${checksAllRows ? isUntouched : "0"}`;
  const isAdjusted = `is_certain AND ${hasOp("'update', 'delete'")}`;
  const mayAdjust = rows === undefined || terms.every((term) => term.isRecount || hasFixedShares(term, rows));
  const remedies: Remedy[] = [{ option: "leave", table }, { option: "restore", table }];
  const after: Step[] = [add("undone", "amount"), {
    rows: `SELECT ${rowLabel(table, keys, numbered("d.k", keys))} FROM ${differences} ` +
      `WHERE NOT is_certain AND (${isUncertain}) OR ${mayAdjust ? "0" : isAdjusted}`,
    problem: `the value that triggers would give ${table}.${column} is uncertain`,
    remedies,
  }];
  if (rows !== undefined) after.push(adjustment(rows, column, differences, isAdjusted));
  const isCertain = `EXISTS (SELECT 1 FROM ${temporary} s WHERE ${
    pairsEqual(numbered("s.k", keys), numbered("u.k", keys))
  } AND s.state = 'certain')`;
  return { rows, table, column, isCertain, before, after };
}

/** Adds the amounts of the subquery `d` to a counter. */
function adjustment({ table, rows }: RowSteps, column: string, amounts: string, condition: string): Step {
  const sameKey = rows.keys.map((each, at) => `${current(each)} = d.k${at}`).join(" AND ");
  return {
    changesRows: true,
    sql: `UPDATE ${table} AS t SET ${quoteName(column)} = ${current(column)} + d.amount ` +
      `FROM ${amounts} WHERE ${condition} AND ${sameKey}`,
  };
}

/**
 * Whether a row's share depends on that row alone. If it also depends on other values, such as a price, its present
 * share may not be the one that the trigger once added.
 */
function hasFixedShares({ trigger, amount, where }: Term, { rows: { facts } }: RowSteps): boolean {
  const identifying = facts.uniqueKeys.flatMap(({ columns }) => columns);
  const changing = [...facts.stored, ...facts.generated].filter((name) => !identifying.includes(name)).map(
    foldCase,
  );
  const tokens = [...trigger.when, ...amount, ...where];
  return !tokens.some((token, at) =>
    isWord(token, "select") ||
    (changing.includes(nameAt(tokens, at)) &&
      !(isWord(tokens[at - 1], ".") && nameAt(tokens, at - 2) === "new"))
  );
}

/** Whether the undo may change the sums of rows that the entry did not touch, in a way that would run a trigger. */
function mayChangeOtherSums({ triggers, groups, choices }: CounterSearch, terms: readonly Term[]): boolean {
  const { table } = terms[0]!;
  const sources = groups.filter(({ rows }) =>
    terms.some(({ trigger }) => trigger.table === foldCase(rows.table))
  );
  return sources.some(({ rows: source }) =>
    triggers.some(({ table: own, event, statements }) =>
      own === foldCase(source.table) && statements.some(({ targets }) => targets.includes(table)) &&
      (event === "UPDATE" ? source.counts.updated > 0 : event === "DELETE" && choices.skipConflicts)
    )
  );
}

/** Returns the changed rows' sums before and after the entry, each as a list of literals. */
async function readPastSums(
  read: ReadAt,
  index: number,
  sums: string,
  { rows }: RowSteps,
): Promise<string[]> {
  const keyNames = numbered("k", rows.keys);
  const key = keyNames.join(", ");
  const recorded: string[] = [];
  for (const list of valueLists(Object.values(rows.changedKeys).flat())) {
    for (
      const [at, state, amount] of [[index - 1, "before", "-amount"], [index, "after", "amount"]] as const
    ) {
      const sql = `SELECT ${
        quotedList([...keyNames, `'${state}'`, amount])
      } FROM (${sums}) WHERE (${key}) IN (${list})`;
      for (const [literals] of await read(at, sql)) recorded.push(String(literals));
    }
  }
  return recorded;
}

/** Marks the rows whose counter only followed its sum, and adds its later changes to its old and new value. */
function rebase(steps: RowSteps, column: string, sums: string, recount: Term | undefined): Step[] {
  const { temporary, keys, columns } = steps.rows;
  const [old, now, value, at] = [
    steps.old(column),
    steps.new(column),
    current(column),
    columns.indexOf(column),
  ];
  const key = numbered("u.k", keys);
  const select = (result: string, states: string): string =>
    `(SELECT ${result} FROM ${sums} s WHERE ${
      pairsEqual(numbered("s.k", keys), key)
    } AND s.state IN (${states}))`;
  const areNumbers = (...values: string[]): string =>
    values.map((each) => `typeof(${each}) IN ('integer', 'real')`).join(" AND ");
  const followsSum = `${areNumbers(now, value)} AND ${now} - ${value} = ${
    select("coalesce(sum(amount), 0)", "'after', 'now'")
  }`;
  const conditions = [followsSum];
  if (recount !== undefined) {
    // A later recount would have corrected a value that was already wrong.
    conditions.push(`${old} = ${select("-coalesce(sum(amount), 0)", "'before'")}`);
    // The sum of no rows is NULL.
    if (nameAt(recount.amount, 2) === "sum") {
      conditions.push(`(${value} = ${now} OR ${old} + ${value} <> ${now})`);
    }
  }
  return [{
    sql: `INSERT INTO ${sums} SELECT ${key.join(", ")}, 'certain', 0 FROM ${temporary} u ` +
      `WHERE ${areNumbers(old)} AND (u.op = 'delete' OR u.op = 'update' AND ${
        steps.exists(conditions.join(" AND "))
      })`,
  }, {
    sql:
      `UPDATE ${temporary} AS u SET o${at} = ${old} + (${value} - ${now}), n${at} = ${value} FROM ${steps.table} t ` +
      `WHERE ${steps.reverts([column])} AND ${steps.sameKey} AND ${value} <> ${now} AND ${
        select("1", "'certain'")
      }`,
  }];
}
