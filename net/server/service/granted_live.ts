import { fromErrorRecord, NodeError, toErrorRecord } from "../../../core/base/errors.ts";
import type { LiveListener } from "../../../core/service/live.ts";

/**
 * Starts a subscription once the client's token is confirmed, and confirms the token again before each update.
 * No result reaches a client after its token has expired or was revoked.
 *
 * @param start checks the client's permissions and subscribes
 * @returns a function that stops the subscription
 */
export function whileAuthorized(
  checkToken: () => void | Promise<void>,
  start: (listener: LiveListener) => () => void,
  listener: LiveListener,
): () => void {
  let isEnded = false;
  let stopStarted = (): void => {};
  const stop = (): void => {
    isEnded = true;
    stopStarted();
  };
  const fail = (error: unknown): void => {
    if (isEnded) return;
    stop();
    listener(fromErrorRecord(toErrorRecord(error)));
  };
  // A check can be asynchronous, so the steps form a chain that keeps the updates in order.
  let steps = Promise.resolve();
  const afterCheck = (step: () => void): void => {
    steps = steps.then(() => isEnded ? undefined : checkToken()).then(() => isEnded ? undefined : step())
      .catch(fail);
  };
  afterCheck(() => {
    stopStarted = start((update) =>
      afterCheck(() => update instanceof NodeError ? fail(update) : listener(update))
    );
  });
  return stop;
}
