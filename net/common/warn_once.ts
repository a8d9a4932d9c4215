/** Bounds memory and output if a program's warnings contain changing text. */
const WARNINGS_MAX = 100;
const shown = new Set<string>();

/** Reports input that is accepted but may be a mistake. In a procedure, the warning becomes printed output. */
export function warnOnce(message: string): void {
  if (shown.has(message) || shown.size >= WARNINGS_MAX) return;
  shown.add(message);
  console.warn(`walraft: warning: ${message}`);
}
