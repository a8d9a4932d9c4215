/**
 * Defines the benchmark's tables, statements and values as data. walraft and rqlite receive them as HTTP
 * requests, and the other baselines run the same statements with the same values.
 */
import type { Chunk, Slot } from "../../net/cli/bench/request_template.ts";

/** A request that is sent repeatedly with new values in its slots. */
export interface RequestShape {
  readonly path: string;
  readonly body: readonly Chunk[];
  /** The request's frequency relative to the others in its workload. */
  readonly weight: number;
}

/** Builds the requests of one system's HTTP API. */
export interface HttpApi {
  execute(sql: string, parameters: readonly Chunk[]): RequestShape;
  query(sql: string, parameters: readonly Chunk[], level: Level, index: number): RequestShape;
}

export type WorkloadId =
  | "insert_append"
  | "insert_indexed"
  | "update_hot"
  | `read_${Level}_${Role}`
  | "mixed"
  | "batch"
  | "bulk"
  | "readers_alone"
  | "readers_beside_analysis";

export type Level = "linearizable" | "index" | "stale";
export type Role = "leader" | "follower";

export interface Workload {
  readonly id: WorkloadId;
  readonly title: string;
  readonly node: Role;
  readonly requests: readonly RequestShape[];
  readonly rowsPerRequest: number;
  /** Overrides the requested connection counts. */
  readonly connections?: readonly number[];
  /** A background request, which is sent repeatedly on one extra connection. */
  readonly beside?: RequestShape;
}

export interface WorkloadSizes {
  /** Number of rows in the table used for point reads. The indexed table starts with the same number of rows. */
  readonly rows: number;
  readonly rowsPerBatch: number;
  /** Number of rows per bulk load statement. */
  readonly rowsPerBulk: number;
  /** The number of steps that makes the analytical query take 100 ms, or 0 before calibration. */
  readonly analysisSteps: number;
  /** The log index to send with reads that use the `index` read level. */
  readonly index: number;
}

export const SCHEMA: readonly string[] = [
  "CREATE TABLE appended (id INTEGER PRIMARY KEY, v TEXT)",
  "CREATE TABLE indexed (id INTEGER PRIMARY KEY, k INTEGER, v TEXT)",
  "CREATE INDEX indexed_k ON indexed (k)",
  "CREATE TABLE hot (id INTEGER PRIMARY KEY, n INTEGER)",
  "INSERT INTO hot VALUES (1, 0)",
  "CREATE TABLE bulk (id INTEGER PRIMARY KEY, k INTEGER, v TEXT)",
  "CREATE TABLE point (id INTEGER PRIMARY KEY, v TEXT)",
];

export const KEY_BELOW = 1_000_000_000;
/** The text that comes before and after the row number in each row. The full value is 44 characters long. */
export const ROW_TEXT = ["row ", " with some text, as rows have"] as const;

/** Rows per statement when filling a table. The transaction must be small enough for every system. */
const FILL_STEP = 10_000;

/** Returns the statements that fill the table used for point reads. */
export function fillPoint(rows: number): string[] {
  return fill(rows, "INSERT INTO point", "SELECT i, 'value ' || i FROM n");
}

/**
 * Returns the statements that fill the indexed table. The initial keys have the same distribution as the keys
 * that the benchmark inserts later. An insert therefore touches the same number of pages, no matter how many
 * measurements ran before it.
 */
export function fillIndexed(rows: number): string[] {
  const key = `1 + (i * 2654435761) % ${KEY_BELOW - 1}`;
  const text = `'${ROW_TEXT[0]}' || i || '${ROW_TEXT[1]}'`;
  return fill(rows, "INSERT INTO indexed (k, v)", `SELECT ${key}, ${text} FROM n`);
}

function fill(rows: number, insert: string, select: string): string[] {
  return Array.from({ length: Math.ceil(rows / FILL_STEP) }, (_, step) => {
    const from = step * FILL_STEP + 1;
    const to = Math.min(rows, (step + 1) * FILL_STEP);
    return `${insert} WITH RECURSIVE n (i) AS (SELECT ${from} UNION ALL SELECT i + 1 FROM n WHERE i < ${to}) ${select}`;
  });
}

export const INSERT_APPEND = "INSERT INTO appended (v) VALUES (?1)";
export const INSERT_INDEXED = "INSERT INTO indexed (k, v) VALUES (?1, ?2)";
export const INSERT_BULK = "INSERT INTO bulk (k, v) VALUES (?1, ?2)";
export const UPDATE_HOT = "UPDATE hot SET n = n + 1 WHERE id = 1";
export const SELECT_POINT = "SELECT v FROM point WHERE id = ?1";
/** Inserts many rows from a single JSON parameter: `[[k, "v"], …]`. */
export const INSERT_BULK_JSON = "INSERT INTO bulk (k, v) SELECT value ->> 0, value ->> 1 FROM json_each(?1)";
/**
 * An analytical query that looks up keys in scattered order. Its parameter is the number of steps, which
 * determines how long the query runs.
 */
export const ANALYSIS = `WITH RECURSIVE s (i) AS (SELECT 1 UNION ALL SELECT i + 1 FROM s WHERE i < ?1)
  SELECT sum(length(v)) FROM s JOIN point ON point.id = 1 + (s.i * 7919) % (SELECT max(id) FROM point)`;

/**
 * The number of reader connections. The same number is used whether or not the analytical query runs in the
 * background.
 */
export const READER_CONNECTIONS = 64;
const ANALYSIS_MS = 100;

const EXECUTE = "/v1/databases/main/execute";
const BATCH = "/v1/databases/main/batch";
const QUERY = "/v1/databases/main/query";
const sequence: Slot = { slot: "sequence" };
const key: Slot = { slot: "random", below: KEY_BELOW };
const text: readonly Chunk[] = [`"${ROW_TEXT[0]}`, sequence, `${ROW_TEXT[1]}"`];

/** Builds `{"sql": …, "params": […]}`, with `more` appended as extra fields. */
function statement(sql: string, parameters: readonly Chunk[], more = ""): readonly Chunk[] {
  return [`{"sql":${JSON.stringify(sql)},"params":[`, ...parameters, `]${more}}`];
}

const WALRAFT_API: HttpApi = {
  execute: (sql, parameters) => ({ path: EXECUTE, body: statement(sql, parameters), weight: 1 }),
  query(sql, parameters, level, index) {
    const more = level === "index" ? `,"level":"index","index":${index}` : `,"level":"${level}"`;
    return { path: QUERY, body: statement(sql, parameters, more), weight: 1 };
  },
};

function pointRead(api: HttpApi, sizes: WorkloadSizes, level: Level): RequestShape {
  return api.query(SELECT_POINT, [{ slot: "random", below: sizes.rows + 1 }], level, sizes.index);
}

/** Repeats the chunks, separated by commas. */
function repeat(count: number, each: readonly Chunk[]): Chunk[] {
  return Array.from({ length: count }, (_, at) => at === 0 ? each : [",", ...each]).flat();
}

/** @param api the format of the requests. Batches and background queries always use walraft's format. */
export function workloads(sizes: WorkloadSizes, api: HttpApi = WALRAFT_API): Workload[] {
  const { execute } = api;
  const write = { node: "leader", rowsPerRequest: 1 } as const;
  return [
    { ...write, id: "insert_append", title: "insert, append key", requests: [execute(INSERT_APPEND, text)] },
    {
      ...write,
      id: "insert_indexed",
      title: "insert, random indexed key",
      requests: [execute(INSERT_INDEXED, [key, ",", ...text])],
    },
    { ...write, id: "update_hot", title: "update of one hot row", requests: [execute(UPDATE_HOT, [])] },
    ...(["linearizable", "index", "stale"] as const).flatMap((level) =>
      (["leader", "follower"] as const).map((node): Workload => ({
        id: `read_${level}_${node}`,
        title: `point read, ${level}, ${node}`,
        node,
        requests: [pointRead(api, sizes, level)],
        rowsPerRequest: 1,
      }))
    ),
    {
      ...write,
      id: "mixed",
      title: "90 % point reads, 10 % inserts",
      requests: [
        { ...pointRead(api, sizes, "linearizable"), weight: 9 },
        execute(INSERT_INDEXED, [key, ",", ...text]),
      ],
    },
    ...manyRows(api, sizes),
    ...analysis(api, sizes),
  ];
}

function manyRows(api: HttpApi, sizes: WorkloadSizes): Workload[] {
  const { rowsPerBatch, rowsPerBulk } = sizes;
  const insert = statement(INSERT_BULK, [key, ",", ...text]);
  // The rows are a JSON string inside the JSON body, so their quotes are escaped.
  const row: Chunk[] = ["[", key, `,\\"${ROW_TEXT[0]}`, sequence, `${ROW_TEXT[1]}\\"]`];
  return [
    {
      id: "batch",
      title: `batch of ${rowsPerBatch.toLocaleString("en")} inserts`,
      node: "leader",
      requests: [
        { path: BATCH, body: ['{"statements":[', ...repeat(rowsPerBatch, insert), "]}"], weight: 1 },
      ],
      rowsPerRequest: rowsPerBatch,
      connections: [1, 4, 16],
    },
    {
      id: "bulk",
      title: `bulk load, ${rowsPerBulk.toLocaleString("en")} rows per statement`,
      node: "leader",
      requests: [api.execute(INSERT_BULK_JSON, ['"[', ...repeat(rowsPerBulk, row), ']"'])],
      rowsPerRequest: rowsPerBulk,
      connections: [1, 4],
    },
  ];
}

function analysis(api: HttpApi, sizes: WorkloadSizes): Workload[] {
  const readers = {
    node: "leader",
    requests: [pointRead(api, sizes, "linearizable")],
    rowsPerRequest: 1,
    connections: [READER_CONNECTIONS],
  } as const;
  const beside = { path: QUERY, body: statement(ANALYSIS, [String(sizes.analysisSteps)]), weight: 1 };
  return [
    { ...readers, id: "readers_alone", title: "point reads, no background queries" },
    {
      ...readers,
      id: "readers_beside_analysis",
      title: `point reads during ${ANALYSIS_MS} ms queries`,
      beside,
    },
  ];
}

/**
 * Returns the step count at which the analytical query takes ANALYSIS_MS. The estimate is scaled from a trial
 * run of `steps` steps that took `elapsedMs`.
 */
export function analysisSteps(steps: number, elapsedMs: number): number {
  return Math.max(1, Math.round(steps * ANALYSIS_MS / Math.max(elapsedMs, 0.1)));
}
