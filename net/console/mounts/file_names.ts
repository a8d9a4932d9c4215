/** A mount stores file names as blobs, because they need not be valid UTF-8. */
import { type Cell, CutValue, FILE_NAME_COLUMNS } from "../grid/cell.ts";
import { useMount } from "./use_mount.ts";

/** Returns undefined unless the selected database comes from a mount. */
export function useFileNames(): typeof toFileName | undefined {
  return useMount().rejectsWrites ? toFileName : undefined;
}

/** Converts a file name to text, and leaves other cells as they are. */
function toFileName(cell: Cell, column = ""): Cell {
  if (!FILE_NAME_COLUMNS.includes(column)) return cell;
  if (cell instanceof Uint8Array) return new TextDecoder().decode(cell);
  if (!(cell instanceof CutValue) || typeof cell.beginning === "string") return cell;
  // Streaming omits a character that the cut has split.
  return new CutValue(
    "text",
    cell.byteCount,
    new TextDecoder().decode(cell.beginning, { stream: true }),
    cell.mark,
  );
}
