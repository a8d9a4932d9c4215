import { originalPositionFor, type SourceMapInput, TraceMap } from "@jridgewell/trace-mapping";

/** Matches a QuickJS stack frame, such as `    at buy (module.js:4:60)`. Lines and columns start at 1. */
const FRAME = /^(\s*at )(?:(\S+) \()?module\.js:(\d+):(\d+)\)?$/;

/**
 * Creates a function that maps a stack trace to the author's source files. The function drops any frames that
 * it cannot map. If no frame can be mapped, it returns the stack trace unchanged.
 * @param map the module's version 3 source map, as JSON
 */
export function sourceLines(map: string): (stack: string) => string {
  let trace: TraceMap;
  try {
    trace = new TraceMap(map as SourceMapInput);
  } catch {
    // The source map may be invalid, because it was never validated. An unmapped stack trace is more useful
    // than a second error.
    return (stack) => stack;
  }
  return (stack) => {
    const lines = stack.split("\n").flatMap((frame) => {
      const [, at, name, line, column] = FRAME.exec(frame) ?? [];
      if (at === undefined) return [];
      const place = originalPositionFor(trace, { line: Number(line), column: Number(column) - 1 });
      if (place.source === null) return [];
      const found = `${place.source}:${place.line}:${place.column + 1}`;
      return [name === undefined ? `${at}${found}` : `${at}${name} (${found})`];
    });
    return lines.length === 0 ? stack : lines.join("\n");
  };
}
