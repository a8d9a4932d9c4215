import { fileURLToPath } from "node:url";
import { restoreProgramFiles } from "../../sql/wasm/asset_url.ts";
import { RUNTIME_PATH } from "../child_command.ts";
import { IS_COMPILED } from "../compiled.ts";
import { mayRead } from "../deno_disk.ts";

/** An installer can remove files briefly. The node retries a start at least every 2 s. */
const MISSING_MS_MAX = 5_000;

export const PROGRAM_BUNDLE = "walraft.js";
/** `stub.sh` and `npm_launcher.js` use this name too. */
export const EXECUTOR_BUNDLE = "walraft_executor.js";

/**
 * Returns the URL of the program that executors run. Their own bundle saves memory, and has its own entry in Deno's
 * code cache, which is valid for only one set of V8 options.
 * @param program URL of main.ts or the bundle, which also runs as an executor if the other bundle is not next to it
 */
export function executorProgram(program: string): string {
  if (IS_COMPILED || !program.endsWith(`/${PROGRAM_BUNDLE}`)) return program;
  const own = new URL(EXECUTOR_BUNDLE, program).href;
  return isVisible(fileURLToPath(own)) ? own : program;
}

/**
 * Returns a function that throws if a file that executors need is gone. If it stays gone, the function calls
 * `onFatal`, because only a restart unpacks the files again.
 * @param paths the program and its assets
 */
export function programFilesCheck(paths: readonly string[], onFatal: (error: Error) => void): () => void {
  const needed = [RUNTIME_PATH, ...paths].filter(isVisible);
  // A compiled binary contains the program, so another version of it cannot serve as an executor.
  const binaryBytes = IS_COMPILED ? sizeOf(RUNTIME_PATH) : undefined;
  let missingSinceMs: number | undefined;
  return () => {
    restoreProgramFiles();
    const isReplaced = IS_COMPILED && sizeOf(RUNTIME_PATH) !== binaryBytes;
    const missing = isReplaced ? RUNTIME_PATH : needed.find((path) => sizeOf(path) === undefined);
    missingSinceMs = missing === undefined ? undefined : missingSinceMs ?? performance.now();
    if (missingSinceMs === undefined) return;
    const reason = `${missing} was removed or replaced`;
    if (performance.now() - missingSinceMs > MISSING_MS_MAX) {
      onFatal(new Error(`Cannot start executors: ${reason}; start the node again`));
    }
    throw new Error(reason);
  };
}

function isVisible(path: string): boolean {
  return mayRead(path) && sizeOf(path) !== undefined;
}

function sizeOf(path: string): number | undefined {
  try {
    return Deno.statSync(path).size;
  } catch {
    return undefined;
  }
}
