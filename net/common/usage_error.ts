/** An error in the command line, environment or config file. The process exits with code 2. */
export class UsageError extends Error {
  override readonly name = "UsageError";
}
