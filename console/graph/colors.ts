const PALETTE = [
  "#5b7cf0",
  "#22a591",
  "#e59a2f",
  "#d8638f",
  "#9470e0",
  "#3aa3d4",
  "#7fa93b",
  "#e06e52",
];
const assigned = new Map<string, string>();

/** The golden angle keeps any number of hues apart. */
const generated = (at: number): string =>
  `oklch(${[0.52, 0.66, 0.8][at % 3]} 0.14 ${at * 137.508})`;

/** Labels get distinct colours, in order of first use. */
export function colorOf(label: string | undefined): string {
  if (label === undefined) return "#8d95a5";
  if (!assigned.has(label)) assigned.set(label, PALETTE[assigned.size] ?? generated(assigned.size));
  return assigned.get(label)!;
}
