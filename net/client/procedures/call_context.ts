/** Builds a procedure's third argument from the caller that the node reports. */
import type { ProcedureContext, User } from "./procedure_types.ts";
import { isInternal } from "./procedures.ts";

/** Matches a comment, a string, or another token of a parameter list. */
const TOKEN = /\/\/.*|\/\*[^]*?\*\/|(["'`])(?:\\[^]|(?!\1)[^\\])*\1|=>|[\w$]+|\S/g;

type Procedure = (...args: never) => unknown;

/** Whether the procedure must not run unless the node identifies its caller. */
export function needsCaller(procedure: Procedure): boolean {
  return procedure.length > 2 || isInternal(procedure);
}

/**
 * Whether the third parameter belongs to the module, as in `list(db, input, isAdmin = false)`. Such a procedure
 * was written before there was a context, and must keep its default value. The only parameter that has a
 * default value and still receives the context is a pattern that names `user`.
 */
export function hasOwnParameter(procedure: Procedure): boolean {
  let [depth, position, namesUser] = [0, 0, false];
  for (const [token] of String(procedure).matchAll(TOKEN)) {
    if ("([{".includes(token)) depth++;
    else if (")]}".includes(token)) depth--;
    if (depth === 0 && (token === ")" || token === "=>")) break;
    if (depth === 1 && token === ",") position++;
    if (position !== 2) continue;
    if (depth === 1 && token === "=") return !namesUser;
    namesUser ||= depth === 2 && token === "user";
  }
  return false;
}

/**
 * @param caller see `callerText`. Nodes that predate it pass nothing and do not know about internal procedures,
 * so the module itself must reject calls that depend on the caller.
 */
export function contextFor(procedure: Procedure, caller: string | undefined): ProcedureContext {
  if (caller !== undefined) return { user: (JSON.parse(caller) as { user?: User }).user };
  if (needsCaller(procedure)) unknownCaller();
  // The parameter count does not reveal every use, for example through a wrapper that takes `...args`.
  return {
    get user() {
      return unknownCaller();
    },
  };
}

function unknownCaller(): never {
  throw new Error(
    "Cannot identify the caller: the call passed through a node with an older version of walraft, or the " +
      "token's claims are too large. Upgrade every node, or use a smaller token",
  );
}
