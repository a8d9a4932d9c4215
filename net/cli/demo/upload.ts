import { type Database, isWalraftError } from "../../client/mod.ts";

/** An upload fails if the leader changes meanwhile, which an overloaded machine can cause several times. */
const ATTEMPTS_MAX = 5;

/** Unlike `restore`, this also retries after an unknown outcome, because no other client writes to the demo's database. */
export async function upload(db: Database, open: () => ReadableStream<Uint8Array>): Promise<void> {
  for (let attempt = 1;; attempt++) {
    try {
      return void await db.restore(open, { paused: false });
    } catch (error) {
      if (attempt === ATTEMPTS_MAX || !isWalraftError(error) || error.retry === "never") throw error;
    }
  }
}
