import { replacing } from "../../../../core/base/replacing.ts";
import { AS_ROWS } from "../../../../core/base/settings.ts";
import type { Session } from "../../../server/sessions/session.ts";
import { only } from "../sql/client_statement.ts";
import type { ClientTransactionsDeps } from "./client_transactions.ts";

type Node = ClientTransactionsDeps["node"];

/** Returns a node that queries `database` through a session, whose transaction may see another schema. */
export function readingThrough(node: Node, database: string, session: Session): Node {
  return replacing(node, {
    query: async (request) => {
      if (request.database !== database) return await node.query(request);
      const statement = { ...only(request.sql), text: request.sql, options: { readsDefinitions: true } };
      const fields = await session.run(statement, request.parameters, undefined, AS_ROWS);
      return { fields: fields!, index: 0, ageMs: 0 };
    },
  });
}
