/** A MySQL account's note records whether another cluster created it, so that its CREATE USER can be repeated here. */
import { type KeptToken, sha256 } from "../access/tokens.ts";

const COPIED = ", copied from another cluster";
/** Includes the `firstPasswordMark` that follows once the password has changed. */
const COPIED_ENDING = new RegExp(`${COPIED}(?: \\(\\w+\\))?$`);

export function isCopied({ note }: KeptToken): boolean {
  return COPIED_ENDING.test(note);
}

export function noteOfCopy({ note }: KeptToken, isInOtherCluster: boolean): string {
  return note.replace(COPIED_ENDING, "") + (isInOtherCluster ? COPIED : "");
}

export function noteAfterPasswordChange(account: KeptToken): string {
  return account.note + (account.note.endsWith(COPIED) ? firstPasswordMark(account) : "");
}

/** Whether the copy was created with this password, which has since been changed. */
export function wasCreatedWith(copy: KeptToken, digest: Uint8Array): boolean {
  return copy.note.endsWith(COPIED + firstPasswordMark({ ...copy, digest }));
}

/** The mark is short, because it only recognizes an administrator's statement and never authenticates a client. */
function firstPasswordMark({ id, createdMs, digest }: KeptToken): string {
  return ` (${sha256(`${id} ${createdMs} ${digest.toHex()}`).toHex().slice(0, 8)})`;
}
