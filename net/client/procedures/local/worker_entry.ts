/** Returns the worker's main file in a checkout. `build_package.ts` replaces this module in the npm package. */
export function workerEntry(): URL | string {
  return new URL("../../../local/worker_main.ts", import.meta.url);
}
