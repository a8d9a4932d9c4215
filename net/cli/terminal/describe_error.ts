import { isWalraftError } from "../../client/mod.ts";
import { visibleLines } from "../../common/table_format.ts";

export function messageOf(error: unknown): string {
  return error instanceof Error ? error.message : String(error);
}

/** What to do about messages of the system and of TLS. */
const ADVICE: readonly (readonly [RegExp, string])[] = [
  [/UnknownIssuer/, "name the authority of the nodes with --tls-ca ca.pem"],
  [/Connection refused/, "start a node there, or name one that runs as the URL or in WALRAFT_URL"],
];

/** For people, with the code that programs and the manual know. Names and texts in it may hold anything. */
export function describeError(error: unknown): string {
  if (!isWalraftError(error)) return visibleLines(messageOf(error));
  const advice = ADVICE.find(([reason]) => reason.test(error.message))?.[1];
  return `${visibleLines(error.message)}${advice === undefined ? "" : `; ${advice}`} [${error.code}]`;
}
