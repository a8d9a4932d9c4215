/**
 * A statement passes through many layers, and a promise for each would cost more than a short query. These layers
 * return a promise only if they have to wait. Code that is not on that path simply awaits the result.
 */
export type MaybePromise<T> = T | Promise<T>;

/** Calls `next` with the value, synchronously if the value is not a promise. */
export function andThen<T, U>(value: MaybePromise<T>, next: (value: T) => MaybePromise<U>): MaybePromise<U> {
  return value instanceof Promise ? value.then(next) : next(value);
}

/**
 * Calls `onError` if `work` throws or rejects. After a failure, the result is always a promise, so this function
 * never throws.
 */
export function catching<T>(
  work: () => MaybePromise<T>,
  onError: (error: unknown) => MaybePromise<T>,
): MaybePromise<T> {
  try {
    const value = work();
    return value instanceof Promise ? value.catch(onError) : value;
  } catch (error) {
    return Promise.reject(error).catch(onError);
  }
}

/** Like `andThen`, but also handles a failure of `work`. A failure of `next` is not handled. */
export function attempt<T, R>(
  work: () => MaybePromise<T>,
  next: (value: T) => MaybePromise<R>,
  onError: (error: unknown) => MaybePromise<R>,
): MaybePromise<R> {
  let value: MaybePromise<T>;
  try {
    value = work();
  } catch (error) {
    return onError(error);
  }
  return value instanceof Promise ? value.then(next, onError) : next(value);
}
