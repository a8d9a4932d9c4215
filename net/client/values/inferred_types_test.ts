/** Compile-time assertions for type inference. The functions are only type-checked, never called. */
import {
  type BatchOptions,
  type BatchResult,
  Database,
  type ExecuteResult,
  type GeneratedSql,
  type Sql,
  sql,
  type SqlParameters,
  type SqlRow,
  type SqlRowArray,
  type SqlStatement,
  type StatementResult,
  type Transaction,
  type WriteOptions,
} from "../mod.ts";
import type { ProcedureDatabase } from "../procedures/procedure_types.ts";

interface City {
  name: string;
}

declare const db: Database;
declare const tx: Transaction;
declare const cities: Sql<City>;
declare const ids: Sql<{ id: number }>;
declare const generated: GeneratedSql<City>;
declare const untyped: ReturnType<typeof JSON.parse>;

export async function unionsOfMethods(
  isRead: boolean,
  handle: Database | Transaction | ProcedureDatabase,
): Promise<void> {
  await db[isRead ? "query" : "execute"]("", [1]);
  await db[isRead ? "first" : "run"]("", [1]);
  (await db[isRead ? "query" : "execute"](cities)).rows satisfies City[];
  await handle.run("", [1]);
  await handle.first("", [1]);
}

declare function traced<Args extends unknown[], Result>(
  call: (...args: Args) => Result,
): (...args: Args) => Result;

export async function genericWrappers(): Promise<void> {
  const first = traced(db.first.bind(db));
  const execute = traced(db.execute.bind(db));
  (await first<City>(""))?.name.trim();
  (await execute(cities)).rows satisfies City[];
}

export function mocks(): Partial<Transaction>[] {
  return [
    { batch: () => Promise.resolve({ results: [] }) },
    { batch: <Row extends object>(list: readonly (string | SqlStatement)[]) => tx.batch<Row>(list) },
    { batch: (list, options) => tx.batch(list, options) },
    { run: <Row extends object>(text: string | Sql<Row>, params?: SqlParameters) => tx.run(text, params) },
    { run: (...args) => tx.run(...args) },
  ];
}

export class Subclass extends Database {
  override execute<Row extends object>(
    text: string | Sql<Row>,
    params?: SqlParameters,
  ): Promise<ExecuteResult<Row>> {
    return super.execute(text, params);
  }

  override batch<Row extends object>(
    list: readonly (string | SqlStatement)[],
    options?: BatchOptions,
  ): Promise<BatchResult<Row>> {
    return super.batch<Row>(list, options);
  }
}

export async function misplacedOptions(text: string | Sql, params?: { level: number }): Promise<void> {
  await db.query(text, params);
  await db.query<{ at: string }>("SELECT ?", [new Date()]);
  await tx.run("SELECT :at", { at: new Date() });
  await db.first(generated, { level: "stale" });
  await db.execute(generated, { guard: true, timeoutMs: 5 });
  (await tx.run(generated, { rows: "arrays" })).rows[0]?.length satisfies number | undefined;
  (await db.query(generated, { rows: "arrays", signal: AbortSignal.abort() })).rows[0]?.length satisfies
    | number
    | undefined;
}

export async function arrayRows<Row extends object>(text: Sql<Row>, options: WriteOptions): Promise<void> {
  const executed = await db.execute("", [], { rows: "arrays" });
  executed satisfies ExecuteResult<SqlRowArray> & ExecuteResult;
  const batch = await db.batch([cities], { rows: "arrays" });
  batch satisfies BatchResult<SqlRowArray> & BatchResult;
  (await tx.run("", [], { rows: "arrays" })).rows satisfies SqlRowArray[];
  (await tx.run(text, undefined, { rows: "arrays" })) satisfies StatementResult<Row>;
  (await db.execute<{ 0: number }>("", [], { rows: "arrays" })).rows[0]![0].toFixed();
  (await db.execute(cities, undefined, options)).rows satisfies City[];
  (await db.execute(cities, undefined, untyped)).rows satisfies City[];
  // @ts-expect-error an array has no column names
  (await db.run(cities, undefined, { rows: "arrays" })).rows[0]!.name;
  // @ts-expect-error unknown format
  await db.execute("", [], { rows: "lists" });
  // @ts-expect-error unknown option
  await db.execute("", [], { rows: "arrays", gaurd: true });
}

export async function batchRows(): Promise<void> {
  const { results: [first, second] } = await tx.batch([cities, ids]);
  first.rows satisfies City[];
  second.rows[0]!.id.toFixed();
  (await db.batch([cities, cities])).results.flatMap(({ rows }) => rows.map(({ name }) => name.trim()));
  (await db.batch(untyped)).results[0]!.rows satisfies SqlRow[];
  (await db.batch([untyped])).results[0]!.rows satisfies SqlRow[];
  const { rows } = (await db.batch([generated])).results[0];
  // @ts-expect-error a generated row type lists all columns
  rows[0]!.id;
}

export async function changedBatchResults(): Promise<void> {
  let { results } = await db.batch([cities, cities]);
  if (results.length === 0) results = (await db.batch([cities])).results;
  results.push(...(await db.batch([sql``])).results);
  results[0]!.rows.push(...(await db.query("")).rows);
  results = [];
}
