/** Converts base64 for modules. QuickJS has no built-in conversion, and its loops take over 1 ms per KB. */
import type { QuickJSContext, QuickJSHandle } from "quickjs-emscripten-core";
import { tryDecodeBytes } from "../../base/base64.ts";

const INSTALL = `(encode, decode, check) => {
  const Bytes = Uint8Array;
  const define = (name, value) => Object.defineProperty(globalThis, name, { value, writable: true, configurable: true });
  define("walraftToBase64", (bytes) => bytes.length ? encode(new Bytes(bytes).buffer) : "");
  define("walraftIsBase64", (text) => check(text, text.length));
  define("walraftFromBase64", (text) => {
    const buffer = decode(text, text.length);
    return buffer && new Bytes(buffer);
  });
}`;

/**
 * Defines the globals that `core/base/base64.ts` looks for.
 * @param checkTime throws if the script must stop
 */
export function installBase64(context: QuickJSContext, checkTime: () => void): void {
  const bytesOf = (handle: QuickJSHandle, length: QuickJSHandle): Uint8Array | undefined => {
    checkTime();
    // `getString` stops at a NUL character.
    const text = context.getString(handle);
    return text.length === context.getNumber(length) ? tryDecodeBytes(text) : undefined;
  };
  using encode = context.newFunction("encode", (buffer) => {
    checkTime();
    return context.newString(base64Of(context, buffer));
  });
  using decode = context.newFunction("decode", (text, length) => {
    const bytes = bytesOf(text, length);
    return bytes && context.newArrayBuffer(bytes.buffer);
  });
  using check = context.newFunction(
    "check",
    (text, length) => bytesOf(text, length) ? context.true : context.false,
  );
  using install = context.unwrapResult(context.evalCode(INSTALL, "walraft"));
  context.unwrapResult(context.callFunction(install, context.undefined, encode, decode, check)).dispose();
}

function base64Of(context: QuickJSContext, buffer: QuickJSHandle): string {
  try {
    return context.getArrayBuffer(buffer).consume(({ value }) => value.toBase64());
  } catch (cause) {
    // The bindings copy the buffer inside the script's memory.
    throw new RangeError("out of memory", { cause });
  }
}
