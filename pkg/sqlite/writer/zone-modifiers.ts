/** Evaluates the modifiers 'localtime' and 'utc' as SQLite does in UTC, whatever this node's zone. */

/** Normalizes the date, as both modifiers do. */
const NORMALIZE = "+00:00";
/** Also forgets the overflow that 'floor' would undo, as a conversion to UTC does. */
const NORMALIZE_AND_RESET = "ceiling";
const SUBSECONDS = /^subsec(ond)?$/;
/** After any other modifier, these give NULL. */
const ONLY_FIRST = /^(unixepoch|julianday|auto)$/;
const IS_UTC = /^(now|subsec|subsecond)$|(z|:\d\d(\.\d+)?\s*[+-]\d\d:\d\d)\s*$/;

/**
 * @param time - the time value, in lower case
 * @param names - the modifiers, in lower case
 * @returns the modifiers, with those replaced that would ask the operating system
 */
export function modifiersInUtc(
  time: string,
  names: readonly string[],
  modifiers: readonly unknown[],
): unknown[] {
  let isUtc = IS_UTC.test(time);
  let lastConversion = -1;
  const replaced = names.map((name, at) => {
    if (name !== "localtime" && name !== "utc") return modifiers[at];
    if (name === "utc" && !isUtc) lastConversion = at;
    isUtc = name === "utc";
    return lastConversion === at ? NORMALIZE_AND_RESET : NORMALIZE;
  });
  // SQLite's conversion also discards an earlier 'subsec'.
  const isDiscarded = (at: number): boolean =>
    at < lastConversion &&
    SUBSECONDS.test(names[at] ?? "") &&
    !ONLY_FIRST.test(names[at + 1] ?? "");
  return replaced.filter((_, at) => !isDiscarded(at));
}
