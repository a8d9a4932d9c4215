import { messageOf } from "../../core/base/thrown.ts";

/**
 * Returns the reason for a failed file operation, followed by a fix.
 * @param fix the fix unless the disk is full
 */
export function diskFailure(cause: unknown, fix?: string): string {
  // Deno appends the error number and its own name for the operation.
  const reason = messageOf(cause).replace(/ \(os error \d+\).*/s, "");
  if (/^No space left|quota exceeded$/i.test(reason)) return `${reason}; free some space on its disk`;
  return fix === undefined ? reason : `${reason}; ${fix}`;
}
