/** Compile-time assertions. `deno check` fails on this file if the client's types change. */
import type {
  SqlParameter as CoreParameter,
  SqlParameters as CoreParameters,
  SqlValue as CoreValue,
} from "../../core/sql/values.ts";
import type { ReadLevel as CoreReadLevel } from "../../core/service/sql.ts";
import type { ResponseBody } from "../server/api/response_schemas.ts";
import {
  type ActivityEntry,
  type AsOf,
  type BatchResult,
  type CallSeries,
  type CancelOutcome,
  type CheckpointResult,
  type Client,
  type ClusterInfo,
  connect,
  type Database,
  type DatabaseInfo,
  type DatabaseQuota,
  type DatabaseTraffic,
  type ExecuteResult,
  type Grant,
  isWalraftError,
  type Me,
  type MemberInfo,
  type MemberTraffic,
  type PastChange,
  type PastSource,
  type QueryResult,
  type ReadLevel,
  type RestoreAsOfResult,
  type Retry,
  type RollbackResult,
  type Sql,
  sql,
  type SqlClientOptions,
  type SqlDatabase,
  type SqlParameter,
  type SqlParameters,
  type SqlRow,
  type SqlRowArray,
  type SqlStatement,
  type SqlValue,
  type TokenInfo,
  type Traffic,
  type Transaction,
  type WalraftError,
} from "./mod.ts";

type Equal<A, B> = (<T>() => T extends A ? 1 : 2) extends (<T>() => T extends B ? 1 : 2) ? true : false;
/** Compiles only if the two types are identical. */
function same<A, B>(
  ..._proof: Equal<A, B> extends true ? [] : [{ readonly expected: B; readonly found: A }]
): void {}

interface City {
  name: string;
  people: number | bigint;
  flag: Uint8Array | null;
}

/** Converts a field name to snake case, such as `matchIndex` to `match_index`. */
type InJson<Name> = Name extends `${infer First}${infer Rest}`
  ? `${First extends Lowercase<First> ? First : `_${Lowercase<First>}`}${InJson<Rest>}`
  : Name;

/**
 * Checks that the client's types match the API schemas. The types are not derived from the schemas, because
 * the client must not depend on zod.
 */
export function responsesOfNodes(): void {
  type Member = ResponseBody<"Cluster">["members"][number];
  type Busy = ResponseBody<"Activity">["activity"][number];
  type Load = ResponseBody<"Traffic">["members"][number];
  // The client adds `cluster` when it merges the listings of a fleet. Only its own drops use `epoch`.
  same<InJson<Exclude<keyof DatabaseInfo, "cluster">>, Exclude<keyof ResponseBody<"Database">, "epoch">>();
  same<InJson<keyof ClusterInfo>, keyof ResponseBody<"Cluster">>();
  same<ClusterInfo["role"], ResponseBody<"Cluster">["role"]>();
  same<InJson<keyof MemberInfo>, keyof Member>();
  same<MemberInfo["role"], Member["role"]>();
  same<MemberInfo["trouble"] | null, Member["trouble"] | undefined>();
  same<InJson<keyof ActivityEntry>, keyof Busy>();
  same<Pick<ActivityEntry, "kind" | "state">, Readonly<Pick<Busy, "kind" | "state">>>();
  same<CancelOutcome, ResponseBody<"CancelAnswer">["outcome"]>();
  same<InJson<keyof Traffic>, keyof ResponseBody<"Traffic">>();
  same<InJson<keyof MemberTraffic>, keyof Load>();
  same<InJson<keyof CallSeries>, keyof Load["reads"]>();
  type Restored = ResponseBody<"RestoreAsOfAnswer">;
  same<InJson<keyof RestoreAsOfResult> | "page_size", keyof Restored>();
  same<keyof RestoreAsOfResult["shows"], keyof Restored["shows"]>();
  same<InJson<keyof RollbackResult>, keyof ResponseBody<"RollbackAnswer">>();
  // The client never sets `entries`, so it does not receive `transactions`.
  same<keyof PastChange | "transactions", keyof ResponseBody<"History">["changes"][number]>();
  same<PastSource, Restored["shows"]["source"]>();
  same<DatabaseTraffic, Readonly<ResponseBody<"Traffic">["databases"][number]>>();
  same<InJson<keyof Me>, keyof ResponseBody<"Me">>();
  same<Me["role"], ResponseBody<"Me">["role"]>();
  same<Grant, Readonly<ResponseBody<"Token">["grants"][number]>>();
  same<Readonly<Me["grants"][number]>, Readonly<ResponseBody<"Me">["grants"][number]>>();
  same<InJson<keyof TokenInfo>, keyof ResponseBody<"Token">>();
  same<InJson<keyof DatabaseQuota>, keyof ResponseBody<"Quota">>();
}

/** This function is only type-checked, never called. */
export async function clientTypes(client: Client, db: Database): Promise<void> {
  same<SqlValue, CoreValue>();
  same<SqlParameter, CoreParameter | Float32Array>();
  same<CoreParameters extends SqlParameters ? true : false, true>();
  same<ReadLevel, CoreReadLevel>();

  const plain = connect("http://127.0.0.1:4001");
  same<typeof plain, Client>();
  const named = connect(["http://127.0.0.1:4001"], { database: "main", token: "t" });
  same<typeof named, Database>();
  same<ReturnType<typeof client.database>, Database>();

  const untyped = await db.query("SELECT 1");
  same<typeof untyped, QueryResult<SqlRow>>();
  same<typeof untyped.rows[number]["anything"], SqlValue>();

  const typed = await db.query<City>("SELECT * FROM city WHERE people > ?", [5n]);
  same<typeof typed.rows, City[]>();

  const arrays = await db.query("SELECT 1", [], { rows: "arrays" });
  same<typeof arrays.rows, SqlRowArray[]>();

  const tagged = sql<City>`SELECT * FROM city WHERE name = ${"Oslo"}`;
  same<typeof tagged, Sql<City>>();
  const inferred = await db.query(tagged);
  same<typeof inferred.rows, City[]>();

  const first = await db.first(tagged);
  same<typeof first, City | undefined>();

  const executed = await db.execute<{ id: number }>("INSERT INTO city DEFAULT VALUES RETURNING id");
  same<typeof executed, ExecuteResult<{ id: number }>>();
  same<typeof executed.lastInsertRowid, number | bigint>();

  const batch = await db.batch([
    sql`DELETE FROM city`,
    { sql: "SELECT :a", params: { a: true } },
    "SELECT 1",
  ]);
  same<typeof batch, BatchResult<SqlRow>>();

  same<ReturnType<typeof db.backup>, ReadableStream<Uint8Array>>();

  const past = await db.query<City>("SELECT * FROM city", [], { asOf: new Date() });
  same<typeof past.rows, City[]>();
  same<AsOf, number | Date | string>();
  same<Awaited<ReturnType<typeof db.checkpoint>>, CheckpointResult>();
  await db.checkpoint({ mode: "full", timeoutMs: 1 });

  const error: unknown = undefined;
  if (isWalraftError(error)) {
    same<typeof error, WalraftError>();
    same<typeof error.retry, Retry>();
  }

  const options: SqlClientOptions = { timeoutMs: 1 };
  const any: SqlDatabase = connect("http://127.0.0.1:4001", { ...options, database: "main" });
  same<typeof any.query, Database["query"]>();
  any.close();

  await db.query("SELECT ?", [new Date()]);
  // @ts-expect-error undefined is not a SQLite value
  await db.query("SELECT ?", [undefined]);
  // @ts-expect-error a template cannot interpolate an object
  sql`SELECT ${{ a: 1 }}`;
  // @ts-expect-error unknown level
  await db.query("SELECT 1", [], { level: "strong" });
  // @ts-expect-error a log index is never a bigint
  await db.query("SELECT 1", [], { asOf: 1n });
  // @ts-expect-error as_of cannot be the default level
  connect("http://127.0.0.1:4001", { level: "as_of" });
  // @ts-expect-error unknown mode
  await db.checkpoint({ mode: "truncate" });
  // @ts-expect-error the row type has no such column
  typed.rows[0]?.country;
  // @ts-expect-error the row type must be an object
  await db.query<number>("SELECT 1");
  // @ts-expect-error a batch takes statements
  await db.batch([1]);
}

Deno.test("the client's types match the documentation", () => {
  same<Awaited<ReturnType<Database["query"]>>["index"], number>();
});

export async function inferredTypes(db: Database, tx: Transaction, city: City): Promise<void> {
  await db.execute("", city);
  await db.first<City>("", city);
  await tx.run("", city);
  await db.query("", { level: 1 });
  await db.execute("", { ...city, at: new Date() });
  // @ts-expect-error a single value is not a list
  await db.execute("", "Oslo");
  const arrays = await db.execute(sql<City>``, undefined, { rows: "arrays" });
  same<typeof arrays, ExecuteResult<SqlRowArray>>();
  const withParameter = await db.execute("", { rows: city.name }, { rows: "arrays" });
  same<typeof withParameter, ExecuteResult<SqlRowArray & SqlRow>>();
  const { results: [cities, plain] } = await db.batch([sql<City>``, ""]);
  cities.rows satisfies City[];
  same<typeof plain.rows, SqlRow[]>();
  void cities.rows[0]![city.name];
  (await tx.batch([1, 2].map((n) => sql<City>`${n}`))).results[0]!.rows[0]!.name.trim();
}

/** Code that compiled before the methods inferred these types. */
export async function earlierCode<
  Row extends object,
  Params extends SqlParameters,
  List extends SqlStatement[],
>(
  db: Database,
  either: Database | Transaction,
  [text, params, list]: [string | Sql<Row>, Params, List],
): Promise<void> {
  const forward = (own?: SqlParameters): Promise<QueryResult<Row>> => db.query(text, own);
  const spread = (...args: Parameters<Database["execute"]>) => db.execute(...args);
  await [forward, spread("", [1]), db.query("", params), db.query<Row>(text, params)];
  await either.execute("", [1]);
  (await either.first<City>(sql``))?.name.trim();
  (await either.run<City>("", [1])).rows[0]!.name.trim();
  await either.batch([""]);
  (await either.query<City>("")).rows[0]!.name.trim();
  const wrapper: Pick<Database, "execute"> = { execute: (own, values) => db.execute(own, values) };
  const common: Pick<Transaction, "first" | "execute" | "batch"> = db;
  const generic = <Own extends unknown[]>(): Promise<ExecuteResult<Own>> =>
    db.execute<Own>("", [], { rows: "arrays" });
  void [wrapper, common, generic];
  const pair: ExecuteResult<[number, string]> = await db.execute("", [], { rows: "arrays" });
  const tagged = await db.execute(sql<[string]>``, undefined, { rows: "arrays" });
  const untyped: BatchResult = await db.batch([sql<City>``, ""]);
  const typed: BatchResult<City> = await db.batch(["", sql``]);
  const rows: SqlRow[] = (await db.batch([sql<City>``])).results[0]!.rows;
  (await db.batch(list)).results.map((result) => result.rows[0]!.any);
  (await db.batch<string[]>([""])).results[3]!.rows[0]![0]!.trim();
  void [pair, tagged.rows[0]![0].trim(), untyped, typed, rows];
}

export async function earlierWrappers(
  db: Database,
  params: Parameters<Database["execute"]>[1],
): Promise<void> {
  const untyped = JSON.parse("{}");
  (await db.execute<City>("", params, untyped)).rows[0]!.name.trim();
  (await db.run<City>("", params, untyped)).rows[0]!.name.trim();
  (await db.batch<City>([""], untyped)).results[0]!.rows[0]!.name.trim();
  const wrapper: Pick<Database, "first"> = {
    first: <Row extends object>(text: string | Sql<Row>, own?: SqlParameters) => db.first(text, own),
  };
  void wrapper;
}
