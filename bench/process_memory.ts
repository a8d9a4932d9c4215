/** Memory of a process and those it started, in bytes: all of it, shared pages once, and what belongs to no file (Linux). */
export function processMemory(processId: number): { readonly resident: number; readonly anonymous: number } {
  const texts = family(processId).map((id) => textOf(`/proc/${id}/smaps_rollup`));
  const bytesOf = (name: string): number =>
    texts.reduce(
      (sum, text) => sum + 1024 * Number(new RegExp(`^${name}:\\s+(\\d+) kB`, "m").exec(text)?.[1] ?? 0),
      0,
    );
  return { resident: bytesOf("Pss"), anonymous: bytesOf("Pss_Anon") };
}

/** Processor seconds that a process and those it started have used so far (Linux). */
export function processSeconds(processId: number): number {
  const TICKS_PER_SECOND = 100;
  return family(processId).reduce((sum, id) => {
    const fields = textOf(`/proc/${id}/stat`).split(") ")[1]?.split(" ") ?? [];
    // Its own, and of children that have ended.
    const ticks = fields.slice(11, 15).reduce((all, field) => all + Number(field), 0);
    return sum + ticks / TICKS_PER_SECOND;
  }, 0);
}

/** The running processes that a process started directly (Linux). */
export function childProcessIds(processId: number): number[] {
  // Which thread started a process is nobody's business; Deno does it in the first one.
  return textOf(`/proc/${processId}/task/${processId}/children`).split(" ").filter(Boolean).map(Number);
}

function family(processId: number): number[] {
  return [processId, ...childProcessIds(processId).flatMap(family)];
}

/** Empty when the process has ended meanwhile. */
function textOf(path: string): string {
  try {
    return Deno.readTextFileSync(path);
  } catch {
    return "";
  }
}
