/** Returns a deep copy of a value, preserving circular references. */
export function structuredClone<T>(value: T): T {
  const copies = new Map<unknown, unknown>();
  const copy = (each: unknown): unknown => {
    if (typeof each === "function" || typeof each === "symbol") {
      throw new TypeError(`Cannot clone ${String(each)}: functions and symbols cannot be cloned`);
    }
    if (typeof each !== "object" || each === null) return each;
    const known = copies.get(each);
    if (known !== undefined) return known;
    const made = emptyCopy(each);
    copies.set(each, made);
    if (made instanceof Map) {
      for (const [key, content] of each as typeof made) made.set(copy(key), copy(content));
    } else if (made instanceof Set) { for (const content of each as typeof made) made.add(copy(content)); }
    else if (!isWhole(made)) {
      for (const name of Object.keys(each)) {
        const content = copy((each as { [name: string]: unknown })[name]);
        Object.defineProperty(made, name, {
          value: content,
          enumerable: true,
          writable: true,
          configurable: true,
        });
      }
    }
    return made;
  };
  return copy(value) as T;
}

function emptyCopy(value: object): object {
  if (Array.isArray(value)) return new Array(value.length);
  if (value instanceof Date) return new Date(value);
  if (value instanceof RegExp) return new RegExp(value);
  if (value instanceof Map) return new Map();
  if (value instanceof Set) return new Set();
  if (value instanceof ArrayBuffer) return value.slice(0);
  if (value instanceof DataView) {
    return new DataView(value.buffer.slice(0), value.byteOffset, value.byteLength);
  }
  if (ArrayBuffer.isView(value)) return (value as Uint8Array).slice();
  if (!(value instanceof Error)) return {};
  const { name, message, stack } = value;
  const error = new Error(message);
  Object.defineProperty(error, "name", { value: name });
  Object.defineProperty(error, "stack", { value: stack });
  return error;
}

/** Whether `emptyCopy` has already copied the object's contents. */
function isWhole(made: object): boolean {
  return ArrayBuffer.isView(made) || made instanceof ArrayBuffer || made instanceof Date ||
    made instanceof RegExp;
}
