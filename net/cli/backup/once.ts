/** Returns a function that runs `work` on its first call. Every call returns that run's promise. */
export function once<Result>(work: () => Promise<Result>): () => Promise<Result> {
  let result: Promise<Result> | undefined;
  return () => result ??= work();
}
