import type { Grant, NewToken, TokenInfo } from "../../client/mod.ts";
import { EXIT } from "../command.ts";
import { clientCommand } from "../connection/client_command.ts";
import { URL_ARGUMENT } from "../connection/url_argument.ts";
import { DAY_MS } from "../options/amount.ts";
import { UsageError } from "../../common/usage_error.ts";
import { alignTable, visible } from "../../common/table_format.ts";

type TokenAction =
  | { readonly action: "create"; readonly tokenRequest: NewToken }
  | { readonly action: "list" }
  | { readonly action: "revoke"; readonly id: string };

export const TOKEN = clientCommand({
  name: "token",
  summary: "create, list and revoke tokens",
  args: [
    { name: "<action>", help: "create, list or revoke" },
    URL_ARGUMENT,
    { name: "[id]", help: "the token to revoke, as `token list` shows it" },
  ],
  options: [
    {
      kind: "text",
      name: "database",
      value: "NAME",
      help: "what it opens: names with commas, or patterns such as 'shop-*'",
    },
    {
      kind: "text",
      name: "call",
      value: "MODULES",
      help:
        "it may only call procedures: those of these modules, with commas, or '*' for all that were deployed",
    },
    { kind: "boolean", name: "read-only", default: false, help: "it may not change anything" },
    {
      kind: "boolean",
      name: "keep-schema",
      default: false,
      help: "it may change rows, but not create, change or drop tables and databases",
    },
    {
      kind: "text",
      name: "role",
      value: "ROLE",
      choices: ["monitor", "admin"],
      help:
        "instead of --database. monitor sees metrics and the state of the cluster; admin may do everything",
    },
    {
      kind: "duration",
      name: "expires",
      value: "DURATION",
      default: "0",
      min: 0,
      max: 3_650 * DAY_MS,
      help: "how long it is valid, such as 30d; 0 for good",
    },
    { kind: "text", name: "note", value: "TEXT", help: "who has it, for the list" },
  ],
  notes:
    `create prints the token, alone on its line, and never again: the cluster keeps only its hash. It works on every node from
then on, for HTTP, libSQL's clients and all other protocols; where a user and a password are asked for, they are the id and
the token. A revoked token ends at once, also for connections that are open.`,
  read({ action, id, role, database, call, readOnly, keepSchema, expiresMs, note = "" }): TokenAction {
    if (action === "revoke" && id !== undefined) return { action, id };
    if (action === "revoke") {
      throw new UsageError("Cannot revoke a token without its id: `token list` shows it");
    }
    if (id !== undefined) throw new UsageError(`Cannot use "${id}": token ${action} takes a URL only`);
    if (action === "list") return { action };
    if (action !== "create") {
      throw new UsageError(`There is no "token ${action}": use create, list or revoke`);
    }
    if ((role === undefined) === (database === undefined)) {
      throw new UsageError("Cannot create a token: say what it opens with --database NAME, or give --role");
    }
    const tokenRequest = { note, lifetimeMs: expiresMs || undefined };
    if (role !== undefined) return { action, tokenRequest: { ...tokenRequest, role } };
    if (call !== undefined && (readOnly || keepSchema)) {
      throw new UsageError("Cannot create a token: --call already says that it may do nothing else");
    }
    const permissions: Omit<Grant, "database"> = call === undefined
      ? { right: readOnly ? "read" : keepSchema ? "write" : "schema" }
      : { right: "call", ...(call === "*" ? {} : { modules: namesIn(call) }) };
    const grants = namesIn(database ?? "").map((name) => ({ database: name, ...permissions }));
    return { action, tokenRequest: { ...tokenRequest, grants } };
  },
  async run(options, { client, output, signal }) {
    switch (options.action) {
      case "create": {
        const { id, token } = await client.createToken(options.tokenRequest, { signal });
        output.stderr(`Token ${id}, which is shown only now:\n`);
        output.stdout(`${token}\n`);
        if (options.token === undefined) {
          output.stderr(
            "Note: this cluster also serves who has no token: it keeps nobody out until its nodes have --token-file\n",
          );
        }
        break;
      }
      case "list": {
        const rows = (await client.tokens({ signal })).map(toRow);
        output.stdout(alignTable(["id", "may", "expires", "created", "note"], rows, [], output.columns));
        break;
      }
      case "revoke":
        await client.revokeToken(options.id, { signal });
        output.stdout(`revoked token ${options.id}\n`);
    }
    return EXIT.ok;
  },
});

const namesIn = (text: string): string[] => text.split(",").map((name) => name.trim());

const PERMISSIONS = { call: "call", read: "read", write: "change rows of", schema: "do all in" } as const;

function toRow({ id, role, grants, expires, created, note }: TokenInfo): string[] {
  const permissions = grants.map(({ database, right, modules }) =>
    `${PERMISSIONS[right]} ${modules === undefined ? "" : `${modules.join(" and ")} in `}${database}`
  ).join(", ");
  return [
    id,
    permissions === "" ? role : permissions,
    expires?.toISOString() ?? "never",
    created.toISOString(),
    visible(note),
  ];
}
