/** Evaluates the modifiers 'localtime' and 'utc' as SQLite does in UTC, whatever this node's zone. */

/** From this format level, 'utc' keeps an earlier 'subsec', as it does from SQLite 3.55. */
const SUBSECONDS_LEVEL = 14;

/** Normalizes the date, as both modifiers do. */
const NORMALIZE = "+00:00";
/** Also forgets the overflow that 'floor' would undo, as a conversion to UTC does. */
const NORMALIZE_AND_RESET = "ceiling";
const SUBSECONDS = /^subsec(ond)?$/;
/** After any other modifier, these give NULL. */
const ONLY_FIRST = /^(unixepoch|julianday|auto)$/;
/** These leave the overflow of a month to a later 'floor'. */
const KEEPS_OVERFLOW = /^(subsec(ond)?|localtime|utc|(start|end) of day)$/;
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
  level: number,
): unknown[] {
  let isUtc = IS_UTC.test(time);
  let lastConversion = -1;
  const replaced = names.map((name, at) => {
    if (name !== "localtime" && name !== "utc") return modifiers[at];
    if (name === "utc" && !isUtc) lastConversion = at;
    isUtc = name === "utc";
    return lastConversion === at ? NORMALIZE_AND_RESET : NORMALIZE;
  });
  const losesSubseconds = (at: number): boolean =>
    level < SUBSECONDS_LEVEL &&
    at < lastConversion &&
    SUBSECONDS.test(names[at] ?? "") &&
    !ONLY_FIRST.test(names[at + 1] ?? "");
  // `NORMALIZE` would forget the overflow, and 'floor' normalizes the date itself.
  const precedesFloor = (at: number): boolean =>
    replaced[at] === NORMALIZE &&
    names[at] !== NORMALIZE &&
    names.slice(at).find((name) => !KEEPS_OVERFLOW.test(name)) === "floor";
  return replaced.filter((_, at) => !losesSubseconds(at) && !precedesFloor(at));
}
