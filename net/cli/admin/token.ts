import type { Grant, NewToken, TokenInfo } from "../../client/mod.ts";
import { EXIT } from "../command.ts";
import { clientCommand } from "../connection/client_command.ts";
import { DAY_MS } from "../../common/duration.ts";
import { UsageError } from "../../common/usage_error.ts";
import { visible } from "../../common/visible_text.ts";
import { formatJson, JSON_OPTION } from "../terminal/json_output.ts";

type TokenAction =
  & { readonly json: boolean }
  & (
    | { readonly action: "create"; readonly tokenRequest: NewToken }
    | { readonly action: "list" }
    | { readonly action: "revoke"; readonly id: string }
  );

export const TOKEN = clientCommand({
  name: "token",
  summary: "create, list or revoke access tokens",
  args: [
    { name: "<action>", help: "create, list or revoke", choices: ["create", "list", "revoke"] },
    { name: "[id]", help: "ID of the token to revoke, as shown by walraft token list" },
  ],
  options: [
    {
      kind: "text",
      name: "database",
      value: "NAME",
      help: "databases that the token can access: comma-separated names, or patterns such as 'shop-*'",
    },
    {
      kind: "text",
      name: "call",
      value: "MODULES",
      help: "allow only procedure calls, in these comma-separated modules or '*' for all deployed modules",
    },
    { kind: "boolean", name: "read-only", default: false, help: "allow only reads" },
    {
      kind: "boolean",
      name: "keep-schema",
      default: false,
      help: "allow changing rows, but not creating, altering or dropping tables and databases",
    },
    {
      kind: "text",
      name: "role",
      value: "ROLE",
      choices: ["monitor", "admin"],
      help:
        "cluster-wide role, instead of --database; monitor can read metrics and cluster state, admin can do everything",
    },
    {
      kind: "duration",
      name: "expires",
      value: "DURATION",
      default: "0",
      min: 0,
      max: 3_650 * DAY_MS,
      help: "lifetime of the token, such as 30d; 0 means no expiry",
    },
    { kind: "text", name: "note", value: "TEXT", help: "description shown by walraft token list" },
    JSON_OPTION,
  ],
  examples: [
    "walraft token create --database shop --read-only --expires 30d --note reports",
    "walraft token list",
    "walraft token revoke 0123456789ab",
  ],
  notes:
    `"create" prints the token once, on a line of its own; the cluster stores only its hash. The token works on
every node and for every protocol. If a protocol asks for a user name and password, use the token's ID and the
token. Revoking a token stops its writes and linearizable reads immediately,
even on open connections.`,
  read({ action, id, role, database, call, readOnly, keepSchema, expiresMs, note = "", json }): TokenAction {
    if (action === "revoke" && id !== undefined) return { json, action, id };
    if (action === "revoke") {
      throw new UsageError("Specify the ID of the token to revoke; walraft token list shows the IDs");
    }
    if (id !== undefined) throw new UsageError(`Unexpected argument "${id}": token ${action} takes no ID`);
    if (action === "list") return { json, action };
    if (action !== "create") {
      throw new UsageError(`Unknown command "token ${action}"; use create, list or revoke`);
    }
    if ((role === undefined) === (database === undefined)) {
      throw new UsageError("Cannot create a token: specify either --database NAME or --role ROLE");
    }
    const tokenRequest = { note, lifetimeMs: expiresMs || undefined };
    if (role !== undefined) return { json, action, tokenRequest: { ...tokenRequest, role } };
    if (call !== undefined && (readOnly || keepSchema)) {
      throw new UsageError(
        "Cannot combine --call with --read-only or --keep-schema: --call allows only procedure calls",
      );
    }
    const permissions: Omit<Grant, "database"> = call === undefined
      ? { right: readOnly ? "read" : keepSchema ? "write" : "schema" }
      : { right: "call", ...(call === "*" ? {} : { modules: namesIn(call) }) };
    const grants = namesIn(database ?? "").map((name) => ({ database: name, ...permissions }));
    return { json, action, tokenRequest: { ...tokenRequest, grants } };
  },
  async run(options, { client, output, signal }) {
    switch (options.action) {
      case "create": {
        const { id, token } = await client.createToken(options.tokenRequest, { signal });
        output.stderr(`Created token ${id}. Save it now; it cannot be shown again:\n`);
        output.stdout(options.json ? formatJson({ id, token }) : `${token}\n`);
        if (options.token === undefined) {
          output.stderr(
            "Note: this cluster accepts requests without a token; start its nodes with --token-file to require one\n",
          );
        }
        break;
      }
      case "list": {
        const tokens = await client.tokens({ signal });
        const { alignTable } = await import("../terminal/table_format.ts");
        const header = ["id", "may", "expires", "created", "note"];
        output.stdout(
          options.json ? formatJson({ tokens }) : alignTable(header, tokens.map(toRow), [], output.columns),
        );
        break;
      }
      case "revoke":
        await client.revokeToken(options.id, { signal });
        output.stdout(options.json ? formatJson({ revoked: options.id }) : `revoked token ${options.id}\n`);
    }
    return EXIT.ok;
  },
});

const namesIn = (text: string): string[] => text.split(",").map((name) => name.trim());

const PERMISSIONS = {
  call: "call",
  read: "read",
  write: "change rows in",
  schema: "do anything in",
} as const;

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
