import { rounded } from "./saved.ts";

export interface Bar {
  readonly label: string;
  /** Our throughput divided by the peer's. */
  readonly ratio: number;
}

const WIDTH = 760;
const ROW = 22;
const TOP = 48;
const LABELS_END = 400;
/** Space for the figure at either end of the bars. */
const MARGIN = 45;

/** Bars on a logarithmic axis that start at 1, so that half and double have the same length. */
export function ratioChart(title: string, bars: readonly Bar[]): string {
  const logs = bars.map(({ ratio }) => Math.log2(ratio));
  const [min, max] = [Math.min(-1, ...logs), Math.max(1, ...logs)];
  const scale = (WIDTH - LABELS_END - 2 * MARGIN) / (max - min);
  const xOf = (ratio: number): number =>
    Math.round(LABELS_END + MARGIN + scale * (Math.log2(ratio) - min));
  const text = (x: number, y: number, anchor: string, content: string): string =>
    `<text x="${x}" y="${y}" text-anchor="${anchor}">${content}</text>`;
  const axis = xOf(1);
  const height = TOP + ROW * bars.length + 10;
  const rows = bars.map(({ label, ratio }, at) => {
    const [x, y, isSlower] = [xOf(ratio), TOP + ROW * at, ratio < 1];
    return [
      text(LABELS_END, y + 13, "end", label),
      `<rect x="${Math.min(x, axis)}" y="${y}" width="${Math.abs(x - axis)}" height="16" fill="${isSlower ? "#d55e00" : "#0072b2"}"/>`,
      text(x + (isSlower ? -5 : 5), y + 13, isSlower ? "end" : "start", rounded(ratio, 2)),
    ].join("");
  });
  return [
    `<svg xmlns="http://www.w3.org/2000/svg" width="${WIDTH}" height="${height}" viewBox="0 0 ${WIDTH} ${height}" font-family="sans-serif" font-size="12">`,
    `<title>${title}</title><rect width="100%" height="100%" fill="#fff"/>`,
    `<g font-weight="bold">${text(WIDTH / 2, 20, "middle", title)}</g>`,
    text(axis, TOP - 8, "middle", "equal"),
    ...rows,
    `<path d="M${axis} ${TOP - 4}V${height - 10}" stroke="#000"/></svg>\n`,
  ].join("\n");
}
