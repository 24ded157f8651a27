/** The size that any value counts as, beside its characters. */
const VALUE_CHARS = 16;

/** Whether plain data has at most about this size. The cost is bounded by `charsMax` too. */
export const fits = (data: unknown, charsMax: number): boolean => remaining(data, charsMax) >= 0;

function remaining(value: unknown, chars: number): number {
  let rest = chars - VALUE_CHARS;
  if (typeof value === "string") return rest - value.length;
  if (typeof value !== "object" || value === null) return rest;
  if (ArrayBuffer.isView(value)) return rest - value.byteLength;
  for (const item of Array.isArray(value) ? value : Object.values(value)) {
    if (rest < 0) break;
    rest = remaining(item, rest);
  }
  return rest;
}
