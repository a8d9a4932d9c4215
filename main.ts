/**
 * Entry of the program, of its executors, which are the processes that run SQL, and of programs that import `walraft/embedded`:
 * one file, so that one bundle is enough for all. Each loads only what it runs.
 */
if (import.meta.main) {
  const [command, settings = ""] = Deno.args;
  if (command === "executor") {
    const [{ runExecutor }, { SQL_ADDITIONS }] = await Promise.all([
      import("./core/host/executor/executor_program.ts"),
      import("./net/server/sql_additions.ts"),
    ]);
    await runExecutor(settings, SQL_ADDITIONS);
    Deno.exit(0);
  }
  const { runProgram } = command === "serve"
    ? await import("./net/cli/node_program.ts")
    : await import("./net/cli/program.ts");
  Deno.exit(await runProgram(import.meta.url));
}

/** See `net/embedded/types.ts`. */
export const open: typeof import("./net/embedded/types.ts").open = async (options) =>
  (await import("./net/embedded/open.ts")).openEmbedded(import.meta.url, options);
