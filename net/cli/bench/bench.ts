import { LIMITS } from "../../../core/base/limits.ts";
import { UsageError } from "../../common/usage_error.ts";
import { clientCommand, REQUEST } from "../connection/client_command.ts";
import { DAY_MS } from "../../common/duration.ts";
import { JSON_OPTION } from "../terminal/json_output.ts";
import { customWorkload } from "./custom_workload.ts";
import { STANDARD_ROWS_MAX, STANDARD_WORKLOADS } from "./standard_table.ts";

export const BENCH = clientCommand({
  name: "bench",
  summary: "measure the throughput and latency of a cluster",
  args: [{ name: "[database]", help: "existing database for --command or --file" }],
  options: [
    {
      kind: "text",
      name: "workload",
      value: "NAME",
      choices: STANDARD_WORKLOADS,
      default: "insert",
      help: "standard workload",
    },
    {
      kind: "texts",
      name: "command",
      short: "c",
      value: "SQL",
      help: "run this SQL instead of a standard workload",
    },
    {
      kind: "text",
      name: "file",
      short: "f",
      value: "FILE",
      help: "like --command, but read the SQL from a file",
    },
    {
      kind: "integer",
      name: "connections",
      value: "COUNT",
      default: 16,
      min: 1,
      max: LIMITS.connectionCountMax,
      help: "number of connections, each with one request at a time",
    },
    {
      kind: "integer",
      name: "rate",
      value: "COUNT",
      defaultText: "full speed",
      min: 1,
      max: 10_000_000,
      help: "requests per second over all connections",
    },
    {
      kind: "duration",
      name: "duration",
      value: "DURATION",
      default: "10s",
      min: 1,
      max: 7 * DAY_MS,
      help: "length of the measurement",
    },
    {
      kind: "duration",
      name: "warmup",
      value: "DURATION",
      default: "2s",
      min: 0,
      max: DAY_MS,
      help: "how long to send requests before measuring",
    },
    {
      kind: "integer",
      name: "rows",
      value: "COUNT",
      default: 100_000,
      min: 1,
      max: 10_000_000_000,
      help: "initial rows of a standard workload, or the largest value of :random",
    },
    JSON_OPTION,
  ],
  examples: [
    "walraft bench --connections 64",
    "walraft bench --workload mixed --rate 2000 --duration 1m --json",
    'walraft bench shop --rows 5000 -c "SELECT * FROM item WHERE id = :random"',
  ],
  notes:
    `A standard workload creates a database named bench-RANDOM, checks its rows against the acknowledged writes,
and drops it, also after Ctrl-C. insert adds a row with a random indexed key, update increments an integer in a
random row, read selects a random row (linearizable), and mixed is 90% reads and 10% inserts.

With your own SQL, each request runs all statements as one transaction, and its writes are permanent. :sequence
is the request's number. :random, :random2 and so on are integers from 1 to --rows, chosen for each request.

Connections are spread over the nodes in --url, and use no HTTP proxy. Failed requests are counted, not retried.
The exit code is 1 if the row check fails or no request succeeds.`,
  timeout: { ...REQUEST, help: "time limit for each request" },
  read({ database, command, file, ...given }, reader) {
    if (command.length === 0 && file === undefined) {
      if (reader.source("database") === "flag") {
        throw new UsageError(
          `Cannot run a standard workload on "${database}": it creates its own database; omit the name and select a --workload, or pass your own SQL with --command`,
        );
      }
      if (given.rows > STANDARD_ROWS_MAX) {
        throw new UsageError(
          `Cannot use ${given.rows} for ${
            reader.origin("rows")
          }: a standard workload has at most ${STANDARD_ROWS_MAX} rows`,
        );
      }
      return { ...given, custom: undefined };
    }
    const origins = reader.given.filter(({ spec }) => ["workload", "command", "file"].includes(spec.name))
      .map(({ origin }) => origin);
    if (origins.length > 1) {
      throw new UsageError(`Cannot use ${origins.join(" with ")}: specify only one of them`);
    }
    if (database === undefined) {
      throw new UsageError(`Cannot use ${origins[0]} without a database: pass --database NAME`);
    }
    const scripts = file === undefined ? command : [reader.fileText("file")!];
    return { ...given, custom: { database, workload: customWorkload(scripts, given.rows) } };
  },
  async run(options, context) {
    const { runBench } = await import("./run_bench.ts");
    return await runBench(options, context);
  },
});
