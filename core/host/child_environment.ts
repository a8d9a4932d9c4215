/**
 * Variables that Deno obeys, but that users set for other programs. They can load code, open a debugger port, change
 * memory limits, export telemetry or print shell completions. `stub.sh` and `npm_launcher.js` have the same list.
 */
export const RUNTIME_VARIABLES: readonly string[] = [
  "NODE_OPTIONS",
  "DENO_V8_FLAGS",
  "OTEL_DENO",
  "COMPLETE",
];

/** Returns the environment for a child process that runs Deno. */
export function childEnvironment(
  environment: Record<string, string> = Deno.env.toObject(),
): Record<string, string> {
  return Object.fromEntries(
    Object.entries(environment).filter(([name]) => !RUNTIME_VARIABLES.includes(name)),
  );
}
