/**
 * Throws when a scheduling function is called. These functions are defined only because some packages refer
 * to them while loading.
 */

function unavailable(name: string): never {
  throw new Error(
    `Cannot call ${name}: a procedure cannot wait; add a job with db.jobs.add() and do this in a worker`,
  );
}

export const setTimeout = (): never => unavailable("setTimeout");
export const setInterval = (): never => unavailable("setInterval");
export const setImmediate = (): never => unavailable("setImmediate");
export const queueMicrotask = (): never => unavailable("queueMicrotask");
export const clearTimeout = (): never => unavailable("clearTimeout");
export const clearInterval = (): never => unavailable("clearInterval");
export const clearImmediate = (): never => unavailable("clearImmediate");
