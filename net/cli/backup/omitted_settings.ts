/** Describes the settings that a backup omits, because they are stored in the system database. */
import { matches } from "../../../core/base/names/name_pattern.ts";
import { SETTINGS_DATABASE } from "../../../core/base/settings.ts";
import { isWalraftError } from "../../client/mod.ts";
import type { ClientContext } from "../connection/client_command.ts";
import { ownClusterOf } from "./fleet_backup.ts";

/** Returns a note for the backup of one database, or undefined if the token can see no settings for it. */
export async function omittedWith(
  name: string,
  context: ClientContext,
): Promise<string | undefined> {
  const { client, signal } = context;
  if (name === SETTINGS_DATABASE) return undefined;
  const [consumers, quotas, tokens] = await Promise.all([
    client.database(name).consumers.list({ signal }).catch(noneVisible),
    ownClusterOf(context).then((own) => own.quotas({ signal })).catch(noneVisible),
    client.tokens({ signal }).catch(noneVisible),
  ]);
  const granting = tokens.filter(({ grants }) => grants.some((grant) => matches(grant.database, name)));
  const omitted = [
    ...consumers.length > 0 ? [`its consumers (${consumers.map((each) => each.name).join(", ")})`] : [],
    ...quotas.some(({ database }) => database === name || database === "*") ? ["its quota"] : [],
    ...granting.length > 0 ? ["its tokens"] : [],
  ];
  if (omitted.length === 0) return undefined;
  const advice = consumers.length > 0
    ? ". In another cluster, a consumer gets neither its pending changes nor a reset, so restart it from 0"
    : "";
  return `Note: the backup of ${name} omits ${omitted.join(" and ")}, which only backup --all saves${advice}`;
}

/** Returns a note for `backup --all` if the token cannot read the system database. */
export async function omittedWithAll({ client, signal }: ClientContext): Promise<string | undefined> {
  const [me] = await client.me({ signal }).then((found) => [found], noneVisible);
  if (me === undefined || me.role === "admin") return undefined;
  return "Note: the backup omits consumers, quotas and tokens; saving them requires an admin token";
}

/** The backup is already complete, so an unreadable setting must not fail it. */
function noneVisible(error: unknown): never[] {
  if (isWalraftError(error)) return [];
  throw error;
}
