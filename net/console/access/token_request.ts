/** Converts the form for creating a token to an API request. */
import type { Grant, NewToken, TokenInfo } from "../../client/mod.ts";

export interface TokenForm {
  readonly role: "client" | "monitor" | "admin";
  /** Database names and patterns, separated by commas or spaces. */
  readonly databases: string;
  readonly right: Grant["right"];
  /** The token's lifetime, or empty if it never expires. */
  readonly days: string;
  readonly note: string;
}

const DAY_MS = 86_400_000;

export function toTokenRequest({ role, databases, right, days, note }: TokenForm): NewToken {
  const names = databases.split(/[\s,]+/).filter((name) => name !== "");
  return {
    role,
    note: note.trim(),
    lifetimeMs: days === "" ? undefined : Number(days) * DAY_MS,
    ...(role === "client" ? { grants: names.map((database) => ({ database, right })) } : {}),
  };
}

const PERMISSIONS: Readonly<Record<Grant["right"], string>> = {
  call: "call procedures in",
  read: "read",
  write: "read and write",
  schema: "full access to",
};

/** Returns a description such as `read and write shop, eu-*`. */
export function describePermissions({ role, grants }: Pick<TokenInfo, "role" | "grants">): string {
  if (role === "admin") return "everything";
  if (role === "monitor") return "monitoring only";
  const byRight = Map.groupBy(grants, ({ right }) => right);
  return [...byRight].map(([right, own]) =>
    `${PERMISSIONS[right]} ${own.map(({ database }) => database).join(", ")}`
  )
    .join("; ");
}
