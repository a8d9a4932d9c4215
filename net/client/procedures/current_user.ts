import type { ProcedureReader, User } from "./procedure_types.ts";

type Fields = Record<string, unknown>;

/**
 * The key of a function on `db` that returns the running call's caller, as `callerText` encodes it. A registered
 * symbol works across multiple copies of the package.
 */
export const CALLER: unique symbol = Symbol.for("walraft.caller.v1");

/**
 * Returns the end user who called the running procedure, or undefined for timers and for tokens without a
 * subject. The server derives the user from the caller's token, so clients cannot forge it.
 *
 * @throws Error if the node cannot identify the caller
 */
export function currentUser(db: ProcedureReader): User | undefined {
  const caller = (db as { [CALLER]?: () => string | undefined } | undefined)?.[CALLER];
  // `walraft deploy` searches the bundle for this message to find out whether a module uses this function.
  if (caller === undefined) throw new TypeError("currentUser() needs the db argument of a procedure");
  const { user, bigints = [] }: { user?: User; bigints?: string[][] } = JSON.parse(
    caller() ?? unknownCaller(),
  );
  for (const path of bigints) {
    const name = path.pop() as string;
    const parent = path.reduce((outer, key) => outer[key] as Fields, user?.claims as Fields);
    parent[name] = BigInt(parent[name] as string);
  }
  return user;
}

export function unknownCaller(): never {
  throw new Error("Cannot identify the caller: the token's claims are too large; use a smaller token");
}
