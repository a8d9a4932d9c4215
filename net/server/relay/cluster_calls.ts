/** Serves the relay's calls that concern a whole cluster. `OtherClusters` sends them. */
import { NodeError } from "../../../core/base/errors.ts";
import { restoringText } from "../../../core/base/failures/move_errors.ts";
import { AS_ROWS, SETTINGS_DATABASE } from "../../../core/base/settings.ts";
import type { NodeService } from "../../../core/service/node_service.ts";
import { forbidden, type Principal } from "../../common/principal.ts";
import type { Access } from "../access/access.ts";
import { toToken } from "../access/tokens.ts";
import { noteAfterPasswordChange } from "./copied_accounts.ts";
import type { AnyRelayCall, NamePage, RelayMethods } from "./relay_protocol.ts";

/** A page of this many names takes a few milliseconds to encode. */
const PAGE_NAMES = 10_000;

/** Runs a call for which the link's admin token suffices. Returns undefined for any other call. */
export function readCluster(
  { method, request, credential, timeoutMs }: AnyRelayCall,
  { node, access }: { readonly node: NodeService; readonly access: Access },
): Promise<unknown> | undefined {
  switch (method) {
    case "has":
      return node.listDatabases("linearizable", { prefix: request.database, limit: 1 })
        .then(([first]) => first?.name === request.database);
    case "index": {
      const query = {
        ...AS_ROWS,
        database: SETTINGS_DATABASE,
        mayBeMissing: true,
        sql: "SELECT 1",
        parameters: [],
      };
      return Promise.resolve(node.query({ ...query, level: "linearizable", timeoutMs })).then(({ index }) =>
        index
      );
    }
    case "list":
      return credential ? undefined : namePage(node, request.after);
    case "account":
      return requireRestored(node).then(() => access.tokens.accountRow(request.id));
    default:
      return undefined;
  }
}

/** Reads the moved names last, so that they include a database that has left the first list. */
export async function namePage(node: NodeService, after: string): Promise<NamePage> {
  await requireRestored(node);
  const databases = await node.listDatabases("linearizable", { after, limit: PAGE_NAMES });
  const moved = await node.describeMoved({ after, limit: PAGE_NAMES });
  const [next = null] = [databases, moved].flatMap((list) => list[PAGE_NAMES - 1]?.name ?? []).sort();
  const isInPage = ({ name }: { readonly name: string }): boolean => next === null || name <= next;
  return { names: databases.filter(isInPage).map(({ name }) => name), moved: moved.filter(isInPage), next };
}

/** A client that is not an admin may change only its own password. */
export function swapAccount(
  { before, after }: RelayMethods["swap_account"]["request"],
  client: Principal,
  { tokens }: Pick<Access, "tokens">,
): Promise<boolean> {
  const [id, digest] = after;
  const withNewPassword = before?.with(1, digest).with(4, noteAfterPasswordChange(toToken(before)));
  const isOwnPassword = id === client.id && JSON.stringify(withNewPassword) === JSON.stringify(after);
  if (client.role !== "admin" && !isOwnPassword) throw forbidden(`change user ${id}`, "the admin role");
  return tokens.swapAccount(before, after);
}

async function requireRestored(node: NodeService): Promise<void> {
  const view = await node.fleetView();
  if (view?.isRestoring) throw new NodeError("fleet_unavailable", `it ${restoringText(view.cluster)}`);
}
