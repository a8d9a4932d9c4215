import { CREATE_QUOTAS, type QuotaRow, SELECT_QUOTAS } from "../../../../core/service/quota_table.ts";
import {
  AS_ROWS,
  isNothingSet,
  SETTINGS_DATABASE,
  toRows,
  toSettingsError,
} from "../../../../core/base/settings.ts";
import type { ResponseBody } from "../../api/response_schemas.ts";
import { SetQuotaRequestBody } from "../../api/schemas.ts";
import type { Exchange } from "../exchange.ts";
import type { HttpResponse } from "../http_message.ts";
import { whileOwned, withoutMoved } from "./owned_settings.ts";

/** `GET /v1/quotas` */
export async function listQuotas(exchange: Exchange): Promise<HttpResponse> {
  exchange.requireAdmin("list quotas");
  await exchange.requireClusterScope("list the quotas");
  const quotas = (await withoutMoved(exchange, await readQuotas(exchange), ([database]) => database)).map(
    ([database, size_bytes, writes_per_second, executor_percent]) => ({
      database,
      size_bytes,
      writes_per_second,
      executor_percent,
    }),
  );
  return exchange.respond(200, { quotas } satisfies ResponseBody<"QuotaList">);
}

async function readQuotas({ node, timeoutMs }: Exchange): Promise<QuotaRow[]> {
  const query = { database: SETTINGS_DATABASE, sql: SELECT_QUOTAS, parameters: [], ...AS_ROWS };
  try {
    return toRows((await node.query({ ...query, level: "linearizable", timeoutMs })).fields.bytes);
  } catch (error) {
    if (isNothingSet(error)) return [];
    throw error;
  }
}

/** `POST /v1/quotas` */
export async function setQuota(exchange: Exchange): Promise<HttpResponse> {
  exchange.requireAdmin("set a quota");
  const { database, timeout_ms: timeoutMs, ...limits } = await exchange.body(SetQuotaRequestBody);
  await exchange.node.createDatabase(SETTINGS_DATABASE, false, timeoutMs);
  const changes = Object.entries(limits).map(([column, limit]) => ({
    sql: `UPDATE quotas SET ${column} = ?2 WHERE database = ?1`,
    parameters: [database, limit ?? null],
  }));
  const statements = [
    { sql: CREATE_QUOTAS, parameters: [] },
    { sql: "INSERT INTO quotas (database) VALUES (?) ON CONFLICT DO NOTHING", parameters: [database] },
    ...changes,
    {
      sql: "DELETE FROM quotas WHERE coalesce(size_bytes, writes_per_second, executor_percent) IS NULL",
      parameters: [],
    },
  ];
  const request = { database: SETTINGS_DATABASE, kind: "batch", statements, timeoutMs, ...AS_ROWS } as const;
  const change = ["set_quota", database, limits];
  // Give the SQL write the idempotency key too. If a retry ran the write again, it could undo a later quota
  // change.
  const keyed = exchange.keyed(change, timeoutMs);
  const { index } = await whileOwned(exchange, database, () =>
    exchange.once(change, timeoutMs, async () => {
      const { index } = await exchange.node.write({ ...request, ...keyed && { idempotencyKey: keyed.key } })
        .catch((error) => {
          throw toSettingsError(error, "quotas");
        });
      return { index };
    }));
  return exchange.respond(200, { index } satisfies ResponseBody<"SetQuotaAnswer">, index);
}
