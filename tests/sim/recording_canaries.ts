import type { Canary } from "./canaries.ts";

function canary(name: string, file: string, find: string, replace: string): Canary {
  return { name, edits: [{ file: `core/sql/${file}`, find, replace }] };
}

/** Bugs that the tests in `core/sql/recording` must detect. Most need larger tables than the simulator's. */
export const RECORDING_CANARIES: readonly Canary[] = [
  canary(
    "a mark omits its left key",
    "recording/cell_marks.ts",
    "slot === 0 ? PREFIX_BYTES",
    "true ? PREFIX_BYTES",
  ),
  canary(
    "a mark omits its row",
    "recording/cell_marks.ts",
    "appendCell(page, slot, false,",
    "appendCell(page, slot, true,",
  ),
  canary(
    "a mark omits its child pointer",
    "recording/cell_marks.ts",
    "page.isLeaf ? 0 : page.child(slot)",
    "0",
  ),
  canary(
    "the gap after the last cell is not recorded",
    "recording/page_recording.ts",
    "slot <= last;",
    "slot <= last && slot < page.cellCount;",
  ),
  canary(
    "the rightmost child is not recorded",
    "recording/page_recording.ts",
    "slot <= page.cellCount",
    "slot < page.cellCount",
  ),
  canary(
    "overflow pages are not recorded",
    "recording/page_recording.ts",
    "const isLeaf =",
    "if (bytes[0] === 0) this.#pages.delete(pageNumber);\nconst isLeaf =",
  ),
  canary("index probes are ignored", "recording/opcodes.ts", "mayProbe ||= stored.has(p1)", "continue"),
  canary(
    "only the last statement's probes count",
    "recording/query_recorder.ts",
    "hasProbed ||=",
    "hasProbed =",
  ),
  canary(
    "a failed statement keeps its marks",
    "recording/query_recorder.ts",
    'access: Access = "unknown"',
    'access: Access = "walks"',
  ),
  canary(
    "a new query plan is not examined",
    "recording/query_recorder.ts",
    "known?.recompilations === recompilations",
    "known !== undefined",
  ),
  canary("a PRAGMA sees invented pages", "recording/query_recorder.ts", "SEES_LAYOUT.test(sql)", "false"),
  canary("a view sees invented pages", "recording/query_recorder.ts", "this.#schema = undefined;", ""),
  canary(
    "the deepest tree cannot be read",
    "recording/query_recorder.ts",
    "error.primaryCode === ResultCode.corrupt",
    "false",
  ),
  canary(
    "leaves are split despite auto_vacuum",
    "view_files.ts",
    "u32(header, Header.autoVacuum) === 0",
    "true",
  ),
  canary(
    "leaves with reserved bytes are split",
    "view_files.ts",
    "header[Header.reservedBytes] === 0",
    "true",
  ),
  canary(
    "invented pages stay in SQLite's cache",
    "view_files.ts",
    "if (this.#hasParts) this.#cachedIndex = undefined;",
    "",
  ),
];
