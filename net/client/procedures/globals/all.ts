/**
 * What code expects of every JavaScript and QuickJS lacks, by the names that it has elsewhere. `walraft deploy` puts what a
 * module uses into its text.
 */
export { atob, btoa } from "./base64.ts";
export { console } from "./console.ts";
export { crypto } from "./crypto.ts";
export { performance } from "./performance.ts";
export {
  clearImmediate,
  clearInterval,
  clearTimeout,
  queueMicrotask,
  setImmediate,
  setInterval,
  setTimeout,
} from "./scheduling.ts";
export { structuredClone } from "./structured_clone.ts";
export { TextDecoder, TextEncoder } from "./text_coding.ts";
export { URL } from "./url.ts";
export { URLSearchParams } from "./url_search_params.ts";
