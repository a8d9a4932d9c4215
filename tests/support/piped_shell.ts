import { SHELL, type ShellOptions } from "../../net/cli/shell/shell.ts";
import { capturedContext, type ContextOptions } from "./captured_context.ts";
import type { SqliteNode } from "./sqlite_node.ts";

/** Runs `walraft shell` with `input` as its standard input. */
export async function shell(
  node: SqliteNode,
  input: string,
  options: Partial<ShellOptions> = {},
  contextOptions: ContextOptions = {},
): Promise<{ code: number; out: string; err: string }> {
  const context = capturedContext({ input, ...contextOptions });
  const code = await SHELL.run({
    urls: [node.url],
    token: undefined,
    timeoutMs: 5_000,
    command: [],
    database: "main",
    databases: [],
    mode: "list",
    level: "linearizable",
    hasLevel: false,
    guard: false,
    dryRun: false,
    history: undefined,
    ...options,
  }, context);
  return { code, out: context.output.out, err: context.output.err };
}
