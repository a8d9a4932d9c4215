import { AS_ROWS, SETTINGS_DATABASE } from "../../core/base/settings.ts";
import { compatibilityWrites, type StoredChange } from "../../core/base/tables/compatibility_table.ts";
import type { NodeService } from "../../core/service/node_service.ts";

/** Stores compatibility settings as release 0.13.0 does, including those that no route accepts any more. */
export async function storeSettings(
  node: NodeService,
  database: string,
  change: StoredChange,
): Promise<void> {
  const [statements, timeoutMs] = [compatibilityWrites(database, change), 30_000];
  await node.createDatabase(SETTINGS_DATABASE, false, timeoutMs);
  await node.write({ database: SETTINGS_DATABASE, kind: "batch", statements, timeoutMs, ...AS_ROWS });
}
