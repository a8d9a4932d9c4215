/** Runs `executor SETTINGS`, and exits. This is also the entry point of the executors' own bundle. */
import { runExecutor } from "../../core/host/executor/executor_program.ts";
import { SQL_ADDITIONS } from "./sql_additions.ts";

await runExecutor(Deno.args[1] ?? "", SQL_ADDITIONS);
Deno.exit(0);
