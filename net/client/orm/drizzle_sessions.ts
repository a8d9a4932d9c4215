/** Connects the proxy driver of each Drizzle version to the client. */
import * as orm from "drizzle-orm";
import * as core from "drizzle-orm/sqlite-core";
import {
  drizzle as proxyDrizzle,
  SQLiteRemoteSession,
  type SQLiteRemoteSessionOptions,
} from "drizzle-orm/sqlite-proxy";
import { keepingDigest } from "../calls/permanent_failures.ts";
import { toRowObjects } from "../values/json_values.ts";
import type { SqlValue } from "../values/row_types.ts";
import { type ArrayResult, exportOf, type Setup } from "./drizzle_version.ts";
import type { Target } from "./missing_database.ts";

type Schema = Record<string, unknown>;
type Tables = orm.ExtractTablesWithRelations<Schema>;

/** A query as the proxy driver passes it. Only Drizzle 1 has `rowMode`. */
interface ProxyQuery {
  readonly sql: string;
  readonly params: SqlValue[];
  readonly method: string;
  readonly rowMode?: "array" | "object" | undefined;
}

/** Converts a result to the form that the proxy driver expects. */
type Shape<Shaped> = (result: ArrayResult, query: ProxyQuery) => Shaped;

/** Drizzle's column types expect numbers, whatever the client's default. */
const AS_ARRAYS = { rows: "arrays", integers: "number" } as const;

async function runOne<Shaped>(target: Target, query: ProxyQuery, shape: Shape<Shaped>): Promise<Shaped> {
  return shape(await target.run(query.sql, query.params, AS_ARRAYS), query);
}

async function runBatch<Shaped>(
  target: Target,
  queries: readonly ProxyQuery[],
  shape: Shape<Shaped>,
): Promise<Shaped[]> {
  const statements = queries.map(({ sql, params }) => ({ sql, params }));
  const { results } = await target.batch<SqlValue[]>(statements, AS_ARRAYS);
  return results.map((result, i) => shape(result, queries[i]!));
}

function loggerOption({ logger }: orm.DrizzleConfig<Schema>): { logger?: orm.Logger } {
  return logger ? { logger: logger === true ? new orm.DefaultLogger() : logger } : {};
}

/** Drizzle wraps the client's errors in its own, which would hide their digest from Next.js. */
class DigestSession extends SQLiteRemoteSession<Schema, Tables> {
  override prepareQuery: SQLiteRemoteSession<Schema, Tables>["prepareQuery"] = (...args) => {
    const prepared = SQLiteRemoteSession.prototype.prepareQuery.apply(this, args);
    for (const method of ["run", "all", "get", "values"] as const) {
      const run = prepared[method].bind(prepared) as (values?: Schema) => Promise<never>;
      prepared[method] = (values?: Schema) =>
        run(values).catch((error) => Promise.reject(keepingDigest(error)));
    }
    return prepared as never;
  };
}

export function setupV0(config: orm.DrizzleConfig<Schema>): Setup {
  const { cache, casing } = config;
  const dialect = new (exportOf(core, "SQLiteAsyncDialect"))(casing && { casing });
  const options = { ...cache && { cache }, ...loggerOption(config) };
  const schema = config.schema && relationalSchema(config.schema);
  return { dialect, schema, newSession: (target) => new SessionV0(target, dialect, schema, options) };
}

function relationalSchema(fullSchema: Schema): orm.RelationalSchemaConfig<Tables> {
  const helpers = exportOf(orm, "createTableRelationsHelpers");
  const { tables, tableNamesMap } = exportOf(orm, "extractTablesRelationalConfig")<Tables>(
    fullSchema,
    helpers,
  );
  return { fullSchema, schema: tables, tableNamesMap };
}

/** The raw queries of Drizzle 0's proxy session return arrays, so this class converts them to objects. */
class SessionV0 extends DigestSession {
  constructor(
    target: Target,
    dialect: core.SQLiteAsyncDialect,
    schema: orm.RelationalSchemaConfig<Tables> | undefined,
    options: SQLiteRemoteSessionOptions,
  ) {
    super(
      (sql, params, method) => runOne(target, { sql, params, method }, shapeV0),
      dialect,
      schema,
      (queries) => runBatch(target, queries, shapeV0),
      options,
    );
  }

  override async all<Row>(query: orm.SQL): Promise<Row[]> {
    return this.extractRawAllValueFromBatchResult(await this.run(query)) as Row[];
  }

  override async get<Row>(query: orm.SQL): Promise<Row> {
    return (await this.all<Row>(query))[0] as Row;
  }

  override extractRawAllValueFromBatchResult(result: unknown): unknown {
    const { rows, columns } = result as ArrayResult;
    return toRowObjects(rows, columns);
  }

  override extractRawGetValueFromBatchResult(result: unknown): unknown {
    const { rows: row, columns } = result as Pick<ArrayResult, "columns"> & { readonly rows?: SqlValue[] };
    return row && toRowObjects([row], columns)[0];
  }
}

/** The driver declares only `rows`, but passes the whole result on. For `get`, `rows` is the first row. */
function shapeV0(result: ArrayResult, { method }: ProxyQuery): { rows: unknown[] } {
  return method === "get" ? { ...result, rows: result.rows[0]! } : result;
}

interface ConfigV1 extends orm.DrizzleConfig<Schema> {
  readonly relations?: object;
  readonly codecs?: object;
  readonly paramsInErrors?: boolean;
}

/** In Drizzle 1, the driver converts each column type. Integers stay as they are, so that large ones stay exact. */
function codecsV1(): object {
  const helper = (name: string) => Reflect.get(core, name);
  return helper("refineSqliteCodecs")({
    "integer:boolean": { normalize: helper("booleanFromInteger") },
    "integer:timestamp": { normalize: helper("dateFromStoredSeconds") },
    "integer:timestamp_ms": { normalize: helper("dateFromStoredMilliseconds") },
    "text:json": { normalize: JSON.parse },
    "blob": { normalize: helper("bufferFromBinaryIfAvailable") },
    "blob:json": { normalize: helper("jsonFromBlob") },
    "blob:bigint": { normalize: helper("bigintFromBlob") },
    "numeric": { normalize: String },
    "numeric:number": { normalize: Number },
    "numeric:bigint": { normalize: BigInt },
  });
}

/** This repository is type-checked against Drizzle 0, so the calls to Drizzle 1 need casts. */
export function setupV1(
  config: ConfigV1,
): Setup {
  const { relations = {}, codecs = codecsV1(), paramsInErrors } = config;
  // Drizzle's own driver applies the `codecs` and `jit` options to the dialect.
  const dialect: unknown = Reflect.get(proxyDrizzle({} as never, { ...config, codecs } as never), "dialect");
  const options = { ...loggerOption(config), paramsInErrors };
  const newSession = (target: Target): DigestSession => {
    const executor = (method: string) => (sql: string, params: SqlValue[], rowMode: ProxyQuery["rowMode"]) =>
      runOne(target, { sql, params, method, rowMode }, shapeV1);
    const batch = (queries: readonly ProxyQuery[]) => runBatch(target, queries, shapeV1);
    const executors = { run: executor("run"), all: executor("all"), get: executor("get"), batch };
    return Reflect.construct(DigestSession, [executors, dialect, relations, options]);
  };
  return { dialect, schema: relations, newSession };
}

function shapeV1(result: ArrayResult, { method, rowMode }: ProxyQuery): unknown {
  if (method === "run") return result;
  const rows = rowMode === "object" ? toRowObjects(result.rows, result.columns) : result.rows;
  return method === "get" ? rows[0] : rows;
}
