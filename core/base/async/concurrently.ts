/**
 * Runs `work` on the items in order, at most `countMax` at a time. After a failure, no more items are
 * started. The first error is thrown once the running items have finished, so no work outlives the call.
 */
export async function forEachConcurrently<T>(
  items: readonly T[],
  countMax: number,
  work: (item: T) => Promise<void>,
): Promise<void> {
  const errors: unknown[] = [];
  let next = 0;
  const proceed = async (): Promise<void> => {
    try {
      while (next < items.length && errors.length === 0) await work(items[next++] as T);
    } catch (error) {
      errors.push(error);
    }
  };
  await Promise.all(Array.from({ length: Math.min(countMax, items.length) }, proceed));
  if (errors.length > 0) throw errors[0];
}
