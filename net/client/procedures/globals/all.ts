/** Standard JavaScript globals that QuickJS lacks. `walraft deploy` bundles the ones that a module uses. */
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
