/** Calls a procedure and formats the outcome for display. */
import { messageOf } from "../../../core/base/thrown.ts";
import { type AsOf, type Database, isWalraftError } from "../../client/mod.ts";

import { pack, unpack } from "../../common/packed_json.ts";
import type { RetryKey } from "../parts/lost_writes.ts";
import { describeChanges, readInput, showValue } from "./call_text.ts";

interface ProcedureCall {
  readonly database: Database;
  readonly retryKey: RetryKey;
  readonly asOf: AsOf | undefined;
  readonly module: string;
  readonly procedure: string;
  /** JSON text, or empty for no input. */
  readonly input: string;
  /** Whether this is a dry run, which commits nothing. */
  readonly isDry: boolean;
}

/** The outcome of a call, formatted for display. */
export interface CallOutcome {
  readonly tookMs: number;
  /** Undefined if the call failed. */
  readonly result?: string;
  readonly error?: string;
  /** The stack trace, mapped to the module's source files. */
  readonly stack?: string | undefined;
  readonly printed?: string | undefined;
  /** The changes that a dry run found. */
  readonly changes?: string | undefined;
}

/** Never rejects. A failure is reported in the outcome. */
export async function callProcedure(call: ProcedureCall): Promise<CallOutcome> {
  const beganMs = performance.now();
  try {
    const { result, ...others } = await (call.isDry ? runDry(call) : run(call));
    return { ...others, result: showValue(result), tookMs: performance.now() - beganMs };
  } catch (error) {
    const { thrown, printed } = isWalraftError(error) ? error.details : {};
    const stack = thrown?.stack?.replace(/^\s+/gm, "");
    return { error: messageOf(error), stack, printed, tookMs: performance.now() - beganMs };
  }
}

interface Returned extends Pick<CallOutcome, "printed" | "changes"> {
  readonly result: unknown;
}

async function run({ database, retryKey, asOf, module, procedure, input }: ProcedureCall): Promise<Returned> {
  let printed: string | undefined;
  const result = await retryKey.send((key) => {
    const calls = database.module(module, {
      onPrinted: (lines) => printed = lines,
      ...(asOf === undefined ? key : { asOf }),
    });
    return calls[procedure]!(readInput(input));
  });
  return { result, printed };
}

async function runDry({ database, module, procedure, input }: ProcedureCall): Promise<Returned> {
  const { rows: [row], wouldChange } = await database.execute<{ result: string; printed: string | null }>(
    `CALL ${module}.${procedure}(?)`,
    [JSON.stringify(pack(readInput(input))) ?? "null"],
    { dryRun: true },
  );
  return {
    result: unpack(JSON.parse(row?.result ?? "null")),
    printed: row?.printed ?? undefined,
    changes: wouldChange === undefined ? undefined : describeChanges(wouldChange),
  };
}
