/**
 * A writer rewrites former vector indexes before its first batch. A database that is restored or backed up may receive
 * no write, so these calls send it one.
 */
import { NodeError } from "../../../core/base/errors.ts";
import type { Milliseconds } from "../../../core/base/ids.ts";
import { replacing } from "../../../core/base/replacing.ts";
import { AS_ROWS, toRows } from "../../../core/base/settings.ts";
import type { NodeService } from "../../../core/service/node_service.ts";
import { WITH_FORMER_CHECK } from "../../../core/sql/vectors/vector_check.ts";

const FIND = `SELECT 1 FROM sqlite_schema WHERE ${WITH_FORMER_CHECK} LIMIT 1`;
/** The rewrite takes milliseconds, and must not delay its caller for long if a transaction holds the write lock. */
const TIMEOUT_MS: Milliseconds = 5_000;

/** Returns a node whose restored databases and backups open in stock SQLite. Its calls must already be authorized. */
export function rewritingVectorIndexes(node: NodeService): NodeService {
  return replacing(node, {
    async backup(name, timeoutMs, level, asOf, ...rest) {
      if (asOf === undefined && (level ?? "linearizable") === "linearizable") await rewrite(node, name);
      return await node.backup(name, timeoutMs, level, asOf, ...rest);
    },
    async restore(name, chunks, timeoutMs, replaced, ...rest) {
      const made = await node.restore(name, chunks, timeoutMs, replaced, ...rest);
      if (replaced !== "dry_run") await rewrite(node, name);
      return made;
    },
    async restoreAsOf(name, options) {
      const made = await node.restoreAsOf(name, options);
      await rewrite(node, name);
      return made;
    },
    async rollback(name, options) {
      const made = await node.rollback(name, options);
      await rewrite(node, name);
      return made;
    },
  });
}

async function rewrite(node: NodeService, database: string): Promise<void> {
  const request = { database, timeoutMs: TIMEOUT_MS, ...AS_ROWS };
  const statement = { sql: FIND, parameters: [] };
  try {
    const { fields } = await node.query({ ...request, ...statement, level: "linearizable" });
    if (toRows(fields.bytes).length === 0) return;
    await node.write({ ...request, kind: "batch", statements: [statement], mustExist: true });
  } catch (error) {
    // A mounted, full or corrupt database keeps its definitions, with which a node still works.
    if (!(error instanceof NodeError)) throw error;
  }
}
