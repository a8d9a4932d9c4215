import { NodeError } from "../../../../core/base/errors.ts";
import type { Milliseconds } from "../../../../core/base/ids.ts";
import { AS_ROWS, SETTINGS_DATABASE, toSettingsError } from "../../../../core/base/settings.ts";
import { compatibilityWrites, type StoredChange } from "../../../../core/base/tables/compatibility_table.ts";
import { isOldRelease, isUnconverted, meaningOf } from "../../../../core/base/tables/mysql_meaning.ts";
import { ALL_DATABASES } from "../../../../core/service/quota_table.ts";
import type { ResponseBody } from "../../api/response_schemas.ts";
import { ConvertCompatibilityRequestBody, SetCompatibilityRequestBody } from "../../api/schemas.ts";
import { readCompatibility } from "../../sessions/compatibility.ts";
import { applyConversion, planConversion, setLocalView } from "../../sessions/conversion.ts";
import type { Exchange } from "../exchange.ts";
import type { HttpResponse } from "../http_message.ts";
import { whileOwned, withoutMoved } from "./owned_settings.ts";

/** Before 0.5, an account's host could only be an address, or a prefix that ends with `%`. */
const NEWLY_MATCHING_ACCOUNT = /@(?=[^@]*(?:[_/]|%[^%]))[\da-f.:%_/]+$/;

/** `GET /v1/compatibility` */
export async function listCompatibility(exchange: Exchange): Promise<HttpResponse> {
  exchange.requireAdmin("list compatibility settings");
  await exchange.requireClusterScope("list the compatibility settings");
  const rows = await readCompatibility(exchange.node, "linearizable", exchange.timeoutMs);
  const settings = (await withoutMoved(exchange, rows, ({ database }) => database)).map((row) => ({
    database: row.database,
    mysql_dialect: row.mysqlDialect,
    mysql_sql_mode: row.mysqlSqlMode,
    ...row.release && { release: row.release },
    ...row.mysqlUnmarkedTables && { mysql_unmarked_tables: row.mysqlUnmarkedTables },
  }));
  const defaults = rows.find(({ database }) => database === ALL_DATABASES);
  const isOld = isOldRelease(meaningOf(undefined, defaults, exchange.node.clusterId).release);
  const { corsPatterns } = exchange.deps;
  const response = { settings, ...isOld && { disabled_cors_origins: [...corsPatterns] } };
  return exchange.respond(200, response satisfies ResponseBody<"CompatibilityList">);
}

/** `POST /v1/compatibility` */
export async function setCompatibility(exchange: Exchange): Promise<HttpResponse> {
  exchange.requireAdmin("change compatibility settings");
  const { database, timeout_ms: timeoutMs, ...given } = await exchange.body(SetCompatibilityRequestBody);
  const change = ["set_compatibility", database, given];
  // Give the SQL write the idempotency key too. If a retry ran the write again, it could undo a later change.
  const keyed = exchange.keyed(change, timeoutMs);
  const { index } = await whileOwned(exchange, database, () =>
    exchange.once(change, timeoutMs, async () => {
      const { node } = exchange;
      const statements = compatibilityWrites(database, {
        mysqlSqlMode: given.mysql_sql_mode,
        mysqlUnmarkedTables: given.mysql_unmarked_tables,
        ...given.mysql_timestamps &&
          await declareTimestamps(exchange, database, given.mysql_timestamps, timeoutMs),
      });
      await node.createDatabase(SETTINGS_DATABASE, false, timeoutMs);
      const request = {
        database: SETTINGS_DATABASE,
        kind: "batch",
        statements,
        timeoutMs,
        ...AS_ROWS,
      } as const;
      const { index } = await node.write({ ...request, ...keyed && { idempotencyKey: keyed.key } })
        .catch((error) => {
          throw toSettingsError(error, "compatibility");
        });
      return { index };
    }));
  return exchange.respond(200, { index } satisfies ResponseBody<"SetCompatibilityAnswer">, index);
}

/** Updates the mark inside the database, and returns the matching change to its settings. */
async function declareTimestamps(
  { node }: Exchange,
  database: string,
  timestamps: "local" | "utc",
  timeoutMs: Milliseconds,
): Promise<StoredChange> {
  const reject = (reason: string): NodeError =>
    new NodeError("bad_request", `Cannot set mysql_timestamps: ${reason}`, { field: "mysql_timestamps" });
  if (database === ALL_DATABASES) throw reject("it describes one database's values; name the database");
  const rows = await readCompatibility(node, "linearizable", timeoutMs);
  const [own, defaults] = [database, ALL_DATABASES].map((name) => rows.find((row) => row.database === name));
  if (isUnconverted(meaningOf(own, defaults, node.clusterId))) {
    throw reject(
      `${database} has the settings of an older release; run walraft compat ${database} --convert first`,
    );
  }
  await setLocalView(node, database, timestamps === "local", timeoutMs);
  if (timestamps === "local") return { release: "0.5-local" };
  return { release: isOldRelease(meaningOf(undefined, defaults, node.clusterId).release) ? "0.5" : null };
}

/** `POST /v1/compatibility/convert` */
export async function convertCompatibility(exchange: Exchange): Promise<HttpResponse> {
  exchange.requireAdmin("convert compatibility settings");
  const { node, deps: { access, clock } } = exchange;
  const { database, dry_run: isDry, timeout_ms: timeoutMs } = await exchange.body(
    ConvertCompatibilityRequestBody,
  );
  const { databases, grantsAccess } = await whileOwned(exchange, database, async () => {
    const conversion = await planConversion(node, database, timeoutMs);
    if (!isDry) await applyConversion(node, conversion, clock.wallMs(), timeoutMs);
    return conversion;
  });
  const accounts = grantsAccess ? await access.tokens.accountsOf(undefined, "linearizable") : [];
  const response: ResponseBody<"ConvertCompatibilityAnswer"> = {
    databases: databases.map(({ database, before, after }) => ({
      database,
      former_release: before.release,
      former_dialect: before.mysqlDialect,
      mysql_sql_mode: after.mysqlSqlMode,
      mysql_timestamps: after.release === "0.5-local" ? "local" : "utc",
    })),
    grants_access: grantsAccess,
    accounts: accounts.map(({ id }) => id).filter((id) => NEWLY_MATCHING_ACCOUNT.test(id)),
  };
  return exchange.respond(200, response);
}
