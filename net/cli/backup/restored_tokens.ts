import { SETTINGS_DATABASE } from "../../../core/base/settings.ts";
import {
  restoredTokensWarning,
  SELECT_ACCESS,
  type TokenAccess,
} from "../../../core/base/tables/revoked_tokens.ts";
import { isWalraftError } from "../../client/mod.ts";
import type { ClientContext } from "../connection/client_command.ts";
import { visible } from "../../common/visible_text.ts";

const UNCHECKED =
  "cannot check whether the restore brought back revoked tokens; review them with walraft token list";

/** Runs a restore of `database`, and prints a warning if it may have revived revoked tokens. */
export async function withTokenWarning<T>(
  database: string,
  { client, output, signal }: Pick<ClientContext, "client" | "output" | "signal">,
  restore: () => Promise<T>,
): Promise<T> {
  if (database !== SETTINGS_DATABASE) return await restore();
  // The query can fail for other reasons than a missing table: the restore may remove this command's own token.
  const read = (): Promise<TokenAccess | undefined> =>
    client.database(database).query<TokenAccess[number]>(SELECT_ACCESS, [], { signal }).then(
      ({ rows }) => rows,
      (error) =>
        isWalraftError(error, "sql_error") || isWalraftError(error, "database_not_found") ? [] : undefined,
    );
  const before = await read() ?? [];
  const result = await restore();
  const after = await read();
  const warning = after === undefined ? UNCHECKED : restoredTokensWarning(before, after);
  if (warning !== undefined) output.stderr(`Warning: ${visible(warning)}\n`);
  return result;
}
