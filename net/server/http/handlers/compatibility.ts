import { AS_ROWS, SETTINGS_DATABASE, toSettingsError } from "../../../../core/base/settings.ts";
import { changeOf, compatibilityWrites } from "../../../../core/base/tables/compatibility_table.ts";
import type { ResponseBody } from "../../api/response_schemas.ts";
import { SetCompatibilityRequestBody } from "../../api/schemas.ts";
import { readCompatibility } from "../../sessions/compatibility.ts";
import type { Exchange } from "../exchange.ts";
import type { HttpResponse } from "../http_message.ts";
import { whileOwned, withoutMoved } from "./owned_settings.ts";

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
  return exchange.respond(200, { settings } satisfies ResponseBody<"CompatibilityList">);
}

/** `POST /v1/compatibility` */
export async function setCompatibility(exchange: Exchange): Promise<HttpResponse> {
  exchange.requireAdmin("change compatibility settings");
  const { database, timeout_ms: timeoutMs, ...given } = await exchange.body(SetCompatibilityRequestBody);
  await exchange.node.createDatabase(SETTINGS_DATABASE, false, timeoutMs);
  const statements = compatibilityWrites(database, changeOf(given));
  const request = { database: SETTINGS_DATABASE, kind: "batch", statements, timeoutMs, ...AS_ROWS } as const;
  const change = ["set_compatibility", database, given];
  // Give the SQL write the idempotency key too. If a retry ran the write again, it could undo a later change.
  const keyed = exchange.keyed(change, timeoutMs);
  const { index } = await whileOwned(exchange, database, () =>
    exchange.once(change, timeoutMs, async () => {
      const { index } = await exchange.node.write({ ...request, ...keyed && { idempotencyKey: keyed.key } })
        .catch((error) => {
          throw toSettingsError(error, "compatibility");
        });
      return { index };
    }));
  return exchange.respond(200, { index } satisfies ResponseBody<"SetCompatibilityAnswer">, index);
}
