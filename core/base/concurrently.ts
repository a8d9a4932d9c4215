/**
 * Does the work for each item, in their order, for at most `countMax` at once. After a failure no further item is begun, and the first
 * error is thrown when the others have ended: nothing goes on behind the back of the caller.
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
