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

/** Labels get the colours in order of first use, so the first eight are all distinct. */
export function colorOf(label: string | undefined): string {
  if (label === undefined) return "#8d95a5";
  if (!assigned.has(label)) assigned.set(label, PALETTE[assigned.size % PALETTE.length]!);
  return assigned.get(label)!;
}
