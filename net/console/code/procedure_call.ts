/** Calls a procedure for somebody who reads what comes of it. */
import { type AsOf, type Database, isWalraftError } from "../../client/mod.ts";

import { pack, unpack } from "../../common/packed_json.ts";
import { messageOf } from "../parts/messages.ts";
import { readInput, showValue, wordChanges } from "./call_text.ts";

export interface ProcedureCall {
  readonly database: Database;
  readonly asOf: AsOf | undefined;
  readonly module: string;
  readonly procedure: string;
  /** JSON; empty: none. */
  readonly input: string;
  /** Changes nothing. */
  readonly isDry: boolean;
}

/** Texts to show. */
export interface CallOutcome {
  readonly tookMs: number;
  /** Undefined: it has failed. */
  readonly result?: string;
  readonly error?: string;
  /** Where it has failed, in the files of its author. */
  readonly stack?: string | undefined;
  readonly printed?: string | undefined;
  /** What a dry run would have changed. */
  readonly changes?: string | undefined;
}

/** Never rejects. */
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

async function run({ database, asOf, module, procedure, input }: ProcedureCall): Promise<Returned> {
  let printed: string | undefined;
  const calls = database.module(module, {
    onPrinted: (lines) => printed = lines,
    ...(asOf === undefined ? {} : { asOf }),
  });
  const result = await calls[procedure]!(readInput(input));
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
    changes: wouldChange === undefined ? undefined : wordChanges(wouldChange),
  };
}
