/** Maps MySQL's privileges to the three permission levels. */
import { type Grant, matches, PERMISSIONS, rankOf, type Right } from "../../common/principal.ts";
import type { KeptToken } from "../../server/access/tokens.ts";
import { MysqlFailure } from "./failure.ts";
import type { Privileges } from "./sql/forms/accounts.ts";

type Rights = Pick<KeptToken, "role" | "grants">;
type Kind = "grant" | "revoke";

/** Each of these would need a permission that allows far more, such as DROP DATABASE for TRIGGER. */
const MINOR_PRIVILEGES: ReadonlySet<string> = new Set([
  "SHOW VIEW",
  "INDEX",
  "REFERENCES",
  "TRIGGER",
  "CREATE VIEW",
]);
/** Every user has these privileges. */
const UNRESTRICTED: ReadonlySet<string> = new Set(["USAGE", "LOCK TABLES"]);
export const PRIVILEGES: Readonly<Record<Grant["right"], readonly string[]>> = {
  call: ["EXECUTE"],
  read: ["SELECT", "SHOW VIEW"],
  write: ["SELECT", "SHOW VIEW", "INSERT", "UPDATE", "DELETE"],
  schema: [
    ...[
      "SELECT",
      "SHOW VIEW",
      "INSERT",
      "UPDATE",
      "DELETE",
      "CREATE",
      "DROP",
      "REFERENCES",
      "INDEX",
      "ALTER",
    ],
    ...["CREATE VIEW", "TRIGGER"],
  ],
};
export const ADMIN_PRIVILEGES = [
  ...PRIVILEGES.schema,
  ...["CREATE USER", "SUPER", "RELOAD", "PROCESS", "SHOW DATABASES", "SHOW DB"],
];
/** A permission also allows these, although SHOW GRANTS does not list them. */
const IMPLIED: Readonly<Record<Grant["right"], readonly string[]>> = {
  call: [],
  read: ["LOCK TABLES"],
  write: ["LOCK TABLES", "EXECUTE", "CREATE TEMPORARY TABLES"],
  schema: ["LOCK TABLES", "EXECUTE", "CREATE TEMPORARY TABLES"],
};

export function changed(
  { role, grants }: Rights,
  privileges: Privileges | undefined,
  kind: Kind,
): Rights {
  if (privileges === undefined) return { role: "client", grants: [] };
  const { database, isAdmin } = privileges;
  const right = rightOf(privileges, kind);
  const old = grants.find((grant) => grant.database === database);
  const others = grants.filter((grant) => grant !== old);
  const rank = old === undefined ? -1 : rankOf(old);
  const wanted = right === undefined ? rank : PERMISSIONS.indexOf(right);
  const next = PERMISSIONS[kind === "grant" ? Math.max(rank, wanted) : Math.min(rank, wanted - 1)];
  const own = kind === "revoke" && right === undefined ? old?.right : next;
  return {
    role: !isAdmin ? role : kind === "grant" ? "admin" : "client",
    grants: own === undefined ? others : [...others, { database, right: own }],
  };
}

/** Returns the highest permission that a GRANT gives, or the lowest one that a REVOKE removes. */
function rightOf({ names }: Privileges, kind: Kind): Right | undefined {
  const isNamed = (right: Right): boolean =>
    names.entries().some(([name, own]) => own === right && !(kind === "grant" && MINOR_PRIVILEGES.has(name)));
  return kind === "grant" ? PERMISSIONS.findLast(isNamed) : PERMISSIONS.find(isNamed);
}

/** @throws MysqlFailure if the statement would change a privilege that it does not name, or fail to revoke one */
export function requireExact(
  before: Rights & { readonly id: string },
  privileges: Privileges,
  kind: Kind,
): void {
  const { database } = privileges;
  const after = changed(before, privileges, kind);
  const named = namedIn(privileges);
  const reject = (verb: string, names: ReadonlySet<string>, fix: string): void => {
    if (names.size === 0) return;
    const effect = `${before.id} would ${verb} ${[...names].join(", ")} on ${database}.*`;
    throw new MysqlFailure(1235, "42000", `Cannot ${kind} exactly these privileges: ${effect}; ${fix}`);
  };
  // A wider grant does not count, because it can be revoked later.
  const own = ({ grants }: Rights): ReadonlySet<string> =>
    new Set(grants.flatMap((grant) => grant.database === database ? PRIVILEGES[grant.right] : []));
  const unnamed = own(before).symmetricDifference(own(after)).difference(named);
  // SELECT always includes SHOW VIEW.
  unnamed.delete("SHOW VIEW");
  reject(kind === "grant" ? "also receive" : "also lose", unnamed, "name those privileges too");
  if (kind === "grant") return;
  const kept = named.intersection(heldOn(after, database));
  reject("keep", kept, "revoke the wider privileges that SHOW GRANTS lists");
}

/** Returns the privileges that a GRANT named without effect. */
export function missingPrivileges(after: Rights, privileges: Privileges): readonly string[] {
  if (after.role === "admin") return [];
  return [...namedIn(privileges).difference(heldOn(after, privileges.database)).difference(UNRESTRICTED)];
}

function namedIn({ names }: Privileges): ReadonlySet<string> {
  return new Set(names.keys().flatMap((name) => name.startsWith("ALL") ? PRIVILEGES.schema : [name]));
}

function heldOn({ role, grants }: Rights, database: string): ReadonlySet<string> {
  if (role === "admin") return new Set([...ADMIN_PRIVILEGES, ...IMPLIED.schema, "GRANT OPTION"]);
  return new Set(
    grants.filter((grant) => matches(grant.database, database))
      .flatMap(({ right }) => [...PRIVILEGES[right], ...IMPLIED[right]]),
  );
}
