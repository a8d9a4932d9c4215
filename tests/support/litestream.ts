/** Runs unmodified Litestream, for tests of archive compatibility. */
import { isMissing } from "./installed_program.ts";

/** Pass this as a test's `ignore` option. */
export const isLitestreamMissing: boolean = await isMissing("litestream", {
  command: "go install github.com/benbjohnson/litestream/cmd/litestream@v0.5.22",
});

/**
 * Runs Litestream and returns its output. If Litestream fails, the thrown error includes the output.
 * @param environment the object store's endpoint and credentials
 */
export async function litestream(
  args: readonly string[],
  environment: Readonly<Record<string, string>> = {},
): Promise<string> {
  const { success, stdout, stderr } = await new Deno.Command("litestream", {
    args: [...args],
    env: { ...environment },
    stdin: "null",
  }).output();
  const [out = "", err = ""] = [stdout, stderr].map((bytes) => new TextDecoder().decode(bytes));
  if (success) return out;
  throw new Error(`litestream ${args.join(" ")}: ${err}${out}`);
}
