/** Draws horizontal bar charts as SVG that follows the viewer's light or dark color scheme. */

export interface Bar {
  readonly label: string;
  readonly value: number;
  /** The series determines the bar's color. */
  readonly series: Series;
}

export type Series = "own" | "native" | "other";

/** A group of bars that share a zero-based scale. */
export interface BarPanel {
  readonly title: string;
  readonly bars: readonly Bar[];
}

/** A result that is drawn relative to its target. */
export interface TargetBar {
  readonly label: string;
  readonly detail: string;
  /** 1 or more meets the target. Without a ratio, no bar is drawn. */
  readonly ratio?: number | undefined;
  readonly isMet: boolean | null;
}

export interface TargetPanel {
  readonly title: string;
  readonly targets: readonly TargetBar[];
}

const WIDTH = 860;
const LABEL_WIDTH = 250;
const VALUE_WIDTH = 80;
const BAR_HEIGHT = 18;
const BAR_STEP = 24;
const PANEL_HEAD = 36;
const MARGIN = 16;
const TITLE_HEIGHT = 28;
const FOOT_HEIGHT = 24;
const TARGET_STEP = 36;
/** The horizontal position of a target bar's left end, and the length of a bar that exactly meets its target. */
const TARGET_LEFT = 590;
const TARGET_WIDTH = 80;
/** Longer bars are cut off, so that one large win does not make the misses unreadable. */
const RATIO_MAX = 2;
/** The number of characters that fit to the left of a target bar. */
const LABEL_LENGTH_MAX = 88;
const DETAIL_LENGTH_MAX = 92;

const STYLE = `
  text { font: 13px system-ui, sans-serif; fill: #1f2328; }
  .title { font-size: 16px; font-weight: 600; }
  .panel { font-weight: 600; }
  .foot, .detail { font-size: 11px; fill: #59636e; }
  .own { fill: #0969da; } .native { fill: #818b98; } .other { fill: #bc4c00; }
  .met { fill: #1a7f37; } .missed { fill: #cf222e; } line { stroke: #1f2328; }
  @media (prefers-color-scheme: dark) {
    text { fill: #f0f6fc; } .foot, .detail { fill: #9198a1; }
    .met { fill: #3fb950; } .missed { fill: #f85149; } line { stroke: #f0f6fc; }
    .own { fill: #4493f8; } .native { fill: #656c76; } .other { fill: #db6d28; }
  }`;

export function barChart(title: string, panels: readonly (BarPanel | TargetPanel)[], foot: string): string {
  const parts = [`<text class="title" x="${MARGIN}" y="${MARGIN + 10}">${escaped(title)}</text>`];
  let top = MARGIN + TITLE_HEIGHT;
  for (const panel of panels) {
    parts.push(`<text class="panel" x="${MARGIN}" y="${top + 14}">${escaped(panel.title)}</text>`);
    parts.push(...("bars" in panel ? drawBars(panel, top) : drawTargets(panel, top)));
    top += PANEL_HEAD + ("bars" in panel ? panel.bars.length * BAR_STEP : panel.targets.length * TARGET_STEP);
  }
  const height = top + FOOT_HEIGHT;
  parts.push(`<text class="foot" x="${MARGIN}" y="${height - 8}">${escaped(foot)}</text>`);
  return `<svg xmlns="http://www.w3.org/2000/svg" viewBox="0 0 ${WIDTH} ${height}" width="${WIDTH}" ` +
    `height="${height}" role="img" aria-label="${escaped(title)}">\n<style>${STYLE}\n</style>\n` +
    parts.join("\n") + "\n</svg>\n";
}

function drawBars(panel: BarPanel, top: number): string[] {
  const longest = Math.max(1, ...panel.bars.map(({ value }) => value));
  const space = WIDTH - LABEL_WIDTH - VALUE_WIDTH - MARGIN;
  return panel.bars.map((bar, at) => {
    const y = top + PANEL_HEAD - 8 + at * BAR_STEP;
    const width = Math.max(1, Math.round(bar.value / longest * space));
    const value = Math.round(bar.value).toLocaleString("en");
    return `<text x="${LABEL_WIDTH - 8}" y="${y + 13}" text-anchor="end">${escaped(bar.label)}</text>` +
      `<rect class="${bar.series}" x="${LABEL_WIDTH}" y="${y}" width="${width}" height="${BAR_HEIGHT}" rx="2"/>` +
      `<text x="${LABEL_WIDTH + width + 6}" y="${y + 13}">${value}</text>`;
  });
}

function drawTargets({ targets }: TargetPanel, top: number): string[] {
  const lineX = TARGET_LEFT + TARGET_WIDTH;
  const head = `<text class="detail" x="${lineX}" y="${top + 22}" text-anchor="middle">target</text>`;
  const rows = targets.map(({ label, detail, ratio, isMet }, at) => {
    const y = top + PANEL_HEAD - 8 + at * TARGET_STEP;
    const text = `<text x="${MARGIN}" y="${y + 11}">${escaped(shortened(label, LABEL_LENGTH_MAX))}</text>` +
      `<text class="detail" x="${MARGIN}" y="${y + 25}">${
        escaped(shortened(detail, DETAIL_LENGTH_MAX))
      }</text>`;
    if (isMet === null) return text;
    const verdict = isMet ? "met" : "missed";
    if (ratio === undefined || !Number.isFinite(ratio)) {
      return `${text}<text class="${verdict}" x="${lineX + 6}" y="${y + 18}">${verdict}</text>`;
    }
    const width = Math.max(1, Math.round(Math.min(ratio, RATIO_MAX) * TARGET_WIDTH));
    // Round down, so that a narrow miss is not shown as 1.00.
    const value = `${(Math.floor(ratio * 100) / 100).toFixed(2)}× ${verdict}`;
    return text +
      `<rect class="${verdict}" x="${TARGET_LEFT}" y="${
        y + 5
      }" width="${width}" height="${BAR_HEIGHT}" rx="2"/>` +
      `<line x1="${lineX}" x2="${lineX}" y1="${y}" y2="${y + BAR_HEIGHT + 10}"/>` +
      `<text x="${TARGET_LEFT + Math.max(width, TARGET_WIDTH) + 6}" y="${y + 18}">${value}</text>`;
  });
  return targets.some(({ ratio }) => ratio !== undefined) ? [head, ...rows] : rows;
}

export function shortened(text: string, lengthMax: number): string {
  return text.length > lengthMax ? `${text.slice(0, lengthMax - 1)}…` : text;
}

function escaped(text: string): string {
  return text.replaceAll("&", "&amp;").replaceAll("<", "&lt;").replaceAll(">", "&gt;").replaceAll(
    '"',
    "&quot;",
  );
}
