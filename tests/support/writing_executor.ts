/** An executor program with a SQL function, `try_write(path)`, that reveals the process's write permission. */
import { runExecutor } from "../../core/host/executor/executor_program.ts";
import type { SqlValue } from "../../core/sql/values.ts";

function run([path]: readonly SqlValue[]): string {
  try {
    Deno.writeTextFileSync(String(path), "");
    return "written";
  } catch (error) {
    return (error as Error).name;
  }
}

await runExecutor(Deno.args.at(-1)!, {
  functions: new Map([["try_write", { argumentCount: 1, isDeterministic: false, place: "executor", run }]]),
  sleptMs: () => 0,
});
