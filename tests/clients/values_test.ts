/** Sends one table of values through every driver that the manual names. See `values/script.ts`. */
import { GUIDE_PACKAGES, hasProgram, installPython, installWith, run } from "./foreign_programs.ts";
import { installJdbc, JDBC_DRIVERS, withoutTls } from "./jdbc.ts";
import * as node from "./values/node_drivers.ts";
import { buildGo, checkDrivers, type Drivers, type Place } from "./values/programs.ts";
import type { Driver, Value } from "./values/script.ts";

type Limits = Omit<Driver, "dialect" | "run">;

const ws = (url: string): string => url.replace("http", "ws");
const mysqlAt = ({ mysqlPort: port, database }: Place) => ({
  host: "127.0.0.1",
  port,
  user: "root",
  database,
});

/** `JSON.stringify` drops the sign of zero. */
const IN_JSON: Limits = { stores: { "negative zero": 0 } };
/** In dqlite's protocol, NUL ends a string. */
const WITHOUT_NUL: Limits = { omits: ["text with NUL"] };
const NUMERIC_BOOLEANS = {
  returns: (value: Value): Value => typeof value === "boolean" ? BigInt(value) : value,
};
const TEXT_AS_BYTES: Limits = {
  returns: (value) =>
    typeof value === "string" ? new TextEncoder().encode(value) : NUMERIC_BOOLEANS.returns(value),
};
/** The driver sends a whole number as an integer. */
const WHOLE_AS_INTEGERS: Limits = { stores: { "a whole float": 1n, "negative zero": 0n } };
/** The driver sends a large integer as a float. The Python guide warns about that. */
const LARGE_AS_FLOATS: Limits = {
  stores: { "2^53 + 1": 2 ** 53, "the largest integer": 2 ** 63, "the smallest integer": -(2 ** 63) },
};

function inNode(
  dialect: Driver["dialect"],
  open: (place: Place, path: string) => node.Connection | Promise<node.Connection>,
  limits: Limits = dialect === "mysql" ? NUMERIC_BOOLEANS : {},
): Drivers[string] {
  return (place) => ({
    dialect,
    ...limits,
    run: async (path) => await node.runScript(path, await open(place, path)),
  });
}

const NODE: Drivers = {
  "@libsql/client over HTTP": inNode("sqlite", ({ url }) => node.libsqlClient(url), IN_JSON),
  "@libsql/client over a WebSocket": inNode("sqlite", ({ url }) => node.libsqlClient(ws(url)), IN_JSON),
  // The driver reads its local file's text only up to a NUL.
  "@libsql/client as a replica": inNode(
    "sqlite",
    ({ url }, path) => node.libsqlClient(`file:${path}.replica`, url),
    { ...WITHOUT_NUL, isReplica: true },
  ),
  "@tursodatabase/serverless": inNode("sqlite", ({ url }) => node.serverless(url), WHOLE_AS_INTEGERS),
  "libsql for Node.js": inNode("sqlite", ({ url }) => node.libsqlPackage(url)),
  "mysql2 with text": inNode("mysql", (place) => node.mysql2Driver(mysqlAt(place), "query")),
  "mysql2 with prepared statements": inNode("mysql", (place) => node.mysql2Driver(mysqlAt(place), "execute")),
  "mysql": inNode("mysql", (place) => node.mysqlDriver(mysqlAt(place))),
  "mariadb with text": inNode("mysql", (place) => node.mariadbDriver(mysqlAt(place), "query")),
  "mariadb with prepared statements": inNode(
    "mysql",
    (place) => node.mariadbDriver(mysqlAt(place), "execute"),
  ),
};

function inGo(driver: string, urlOf: (place: Place) => string, limits: Limits = {}): Drivers[string] {
  const dialect = driver === "mysql" ? "mysql" : "sqlite";
  return (place) => ({
    dialect,
    ...limits,
    run: async (path) => await run(await buildGo(driver), path, urlOf(place), ""),
  });
}

const dsnOf = ({ mysqlPort, database }: Place): string => `root@tcp(127.0.0.1:${mysqlPort})/${database}`;

const GO: Drivers = {
  "libsql-client-go over HTTP": inGo("libsql_client", ({ url }) => url),
  "libsql-client-go over a WebSocket": inGo("libsql_client", ({ url }) => ws(url)),
  "go-dqlite": inGo("dqlite", ({ dqliteAddress, database }) => `${dqliteAddress}/${database}`, WITHOUT_NUL),
  "Go's MySQL driver with prepared statements": inGo("mysql", dsnOf, TEXT_AS_BYTES),
  "Go's MySQL driver with text": inGo(
    "mysql",
    (place) => `${dsnOf(place)}?interpolateParams=true`,
    TEXT_AS_BYTES,
  ),
};

function inPython(
  python: string,
  module: string,
  urlOf: (place: Place) => string,
  limits: Limits = {},
): Drivers[string] {
  const dialect = module === "pymysql" ? "mysql" : "sqlite";
  const program = `${import.meta.dirname}/values/run_script.py`;
  return (place) => ({ dialect, ...limits, run: (path) => run(python, program, path, urlOf(place), module) });
}

async function pythonDrivers(): Promise<Drivers> {
  const guide = await installPython(...GUIDE_PACKAGES);
  const other = await installPython("libsql-client==0.3.1", "libsql==0.1.11");
  // This package's DB-API module imports `sqlite3.version`, which Python 3.14 removed.
  const older = await installWith("python3.13", "libsql-client==0.3.1");
  return {
    ...guide && {
      "turso-serverless": inPython(guide, "turso_serverless", ({ url }) => url),
      "sqlalchemy-dqlite's driver": inPython(
        guide,
        "dqlitedbapi",
        (place) => `dqlite://${place.dqliteAddress}/${place.database}`,
        WITHOUT_NUL,
      ),
      "PyMySQL": inPython(
        guide,
        "pymysql",
        (place) => `mysql://127.0.0.1:${place.mysqlPort}/${place.database}`,
        NUMERIC_BOOLEANS,
      ),
    },
    ...other && {
      "libsql for Python": inPython(other, "libsql", ({ url }) => url, LARGE_AS_FLOATS),
    },
    ...older && {
      "libsql-client for Python": inPython(older, "libsql_client.dbapi2", ({ url }) => ws(url)),
    },
  };
}

async function javaDrivers(): Promise<Drivers> {
  const classPath = await hasProgram("java", "default-jdk-headless") ? await installJdbc() : undefined;
  if (classPath === undefined) return {};
  return Object.fromEntries(JDBC_DRIVERS.flatMap(({ name, scheme }) =>
    [false, true].map((isPrepared) => [
      `${name} with ${isPrepared ? "prepared statements" : "text"}`,
      ({ mysqlPort, database }: Place): Driver => {
        const url = `jdbc:${scheme}://127.0.0.1:${mysqlPort}/${database}?useServerPrepStmts=${isPrepared}`;
        return {
          dialect: "mysql",
          run: (path) => run("java", "-cp", classPath, "MysqlValues", path, withoutTls(url)),
        };
      },
    ])
  ));
}

Deno.test("every driver starts, stores and reads exact values, and recovers from an aborted transaction", async (test) => {
  const go = await hasProgram("go", "golang") ? GO : {};
  await checkDrivers(test, { ...NODE, ...go, ...await pythonDrivers(), ...await javaDrivers() });
});
