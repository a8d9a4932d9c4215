import { isWalraftError } from "../../client/mod.ts";
import { withMessage } from "../../client/walraft_error.ts";
import { shellQuote } from "./shell_word.ts";

/**
 * After some errors, it is unknown whether the database was created or replaced. This function adds that
 * explanation to such errors, and returns other errors unchanged.
 * @param isSent whether the whole request was sent. An incomplete request changes nothing, because a node
 * never applies part of a file.
 */
export function explainUnknownOutcome(error: unknown, database: string, isSent = true): unknown {
  if (!isWalraftError(error) || !error.mayHaveCommitted) return error;
  const outcome = isSent
    ? `the outcome is unknown, and the data may have been loaded into ${database} (all of it or none). ` +
      `Before retrying, check its tables and rows, starting with: walraft shell --database ${
        shellQuote(database)
      } -c .tables`
    : `the upload was incomplete, so ${database} is unchanged`;
  return withMessage(error, `${error.message}; ${outcome}`);
}
