import { useMemo, useState } from "preact/hooks";
import type { Cell } from "./cell.ts";
import { columnWidths } from "./grid_layout.ts";

const WIDTH_MIN = 30;

/** Sizes each column to its contents unless the user has resized it. A change of `sizedFor` sizes it again. */
export function useWidths(
  columns: readonly { readonly name: string; readonly note?: string }[],
  rows: readonly (readonly Cell[])[],
  sizedFor: unknown,
) {
  const [drawn, setDrawn] = useState<ReadonlyMap<string, number>>(new Map());
  const names = columns.map(({ name }) => name).join("\n");
  const fitting = useMemo(() => columnWidths(columns, rows, textMeasure()), [
    names,
    sizedFor,
    rows.length === 0,
  ]);
  const widths = fitting.map((width, i) => drawn.get(columns[i]?.name ?? "") ?? width);
  const resize = (column: number, { target, pointerId, clientX }: PointerEvent) => {
    const [grip, name, before] = [target, columns[column]?.name, widths[column]];
    if (!(grip instanceof HTMLElement) || name === undefined || before === undefined) return;
    grip.setPointerCapture(pointerId);
    grip.onpointermove = (event) => {
      const width = Math.max(WIDTH_MIN, before + event.clientX - clientX);
      setDrawn((all) => new Map(all).set(name, width));
    };
    grip.onpointerup = grip.onpointercancel = () => grip.onpointermove = null;
  };
  return { widths, resize };
}

/** Returns a function that measures text in the page's font. */
function textMeasure(): (text: string) => number {
  const context = document.createElement("canvas").getContext("2d");
  if (context === null) return (text) => text.length * 8;
  const { fontSize, fontFamily } = getComputedStyle(document.body);
  context.font = `${fontSize} ${fontFamily}`;
  return (text) => context.measureText(text).width;
}
