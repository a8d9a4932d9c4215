/** Values nested deeper than this are elided. */
const DEPTH_MAX = 4;

/** Formats a value on one line for `console.log`. */
export function describe(value: unknown, depth = 0): string {
  if (typeof value === "string") return JSON.stringify(value);
  if (typeof value === "bigint") return `${value}n`;
  if (typeof value === "function") return `[Function ${value.name}]`;
  if (typeof value !== "object" || value === null) return String(value);
  if (value instanceof Error) return `${value.name}: ${value.message}\n${value.stack ?? ""}`.trimEnd();
  if (value instanceof Date || value instanceof RegExp) {
    return String(JSON.stringify(value)?.slice(1, -1) ?? value);
  }
  if (depth === DEPTH_MAX) return "…";
  const inner = (part: unknown) => describe(part, depth + 1);
  if (value instanceof Map) {
    return `Map {${[...value].map(([key, each]) => ` ${inner(key)} => ${inner(each)}`)} }`;
  }
  if (value instanceof Set) return `Set { ${[...value].map(inner).join(", ")} }`;
  if (Array.isArray(value) || ArrayBuffer.isView(value)) {
    return `[${Array.from(value as ArrayLike<unknown>, inner).join(", ")}]`;
  }
  const fields = Object.entries(value).map(([name, each]) =>
    ` ${/^[\w$]+$/.test(name) ? name : JSON.stringify(name)}: ${inner(each)}`
  );
  return fields.length === 0 ? "{}" : `{${fields.join(",")} }`;
}
