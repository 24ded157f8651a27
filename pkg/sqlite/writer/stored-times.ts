/** The fast paths of the replaced time functions, which a statement may call for every row. */

import type { Connection, Statement } from "../file/connection.ts";

/** Matches every argument that may depend on the clock, the time zone or the SQLite version. */
const NEEDS_CHECK = /now|subsec|localtime|utc|end of|weekday|(?<!:)24:/iu;
/** A time that SQLite does not normalize: the day exists in every year, and nothing is rounded. */
const CANONICAL =
  /^[12]\d{3}-(?!02-(?:29|3)|(?:0[469]|11)-31)(?:0[1-9]|1[0-2])-(?:0[1-9]|[12]\d|3[01])(?:[ T](?:[01]\d|2[0-3]):[0-5]\d:[0-5]\d(?:\.\d{1,3})?Z?)?$/;
const UNIX_EPOCH_JULIAN_MS = 210_866_760_000_000;
const DAY_MS = 86_400_000;

const dateOf = (text: string): string => text.slice(0, 10);
const timeOf = (text: string): string => text.slice(11, 19) || "00:00:00";
const msOf = (text: string): number => Date.parse(text.endsWith("Z") ? text : `${text}Z`);

const OF_CANONICAL: Readonly<Record<string, (text: string) => unknown>> = {
  date: dateOf,
  time: timeOf,
  datetime: (text) => (text[10] === " " ? text.slice(0, 19) : `${dateOf(text)} ${timeOf(text)}`),
  unixepoch: (text) => BigInt(Math.floor(msOf(text) / 1_000)),
  julianday: (text) => (msOf(text) + UNIX_EPOCH_JULIAN_MS) / DAY_MS,
};

/**
 * @param builtIn - a connection with SQLite's own functions
 * @param checked - evaluates a call whose result may depend on more than its arguments
 */
export function timeFunction(
  name: string,
  builtIn: Connection,
  checked: (args: readonly unknown[]) => unknown,
): (...args: unknown[]) => unknown {
  const ofCanonical = OF_CANONICAL[name];
  const timeAt = name === "strftime" ? 1 : 0;
  const byArity: Statement[] = [];
  return (...args) => {
    const first = args[0];
    if (ofCanonical && args.length === 1 && typeof first === "string" && CANONICAL.test(first)) {
      return ofCanonical(first);
    }
    if (args.length <= timeAt || args.some(needsCheck)) return checked(args);
    const statement =
      byArity[args.length] ??
      builtIn
        .prepare(`SELECT ${name}(${args.map(() => "?")})`)
        .pluck()
        .safeIntegers();
    byArity[args.length] = statement;
    return statement.get(...args);
  };
}

function needsCheck(value: unknown): boolean {
  return typeof value === "string" ? NEEDS_CHECK.test(value) : Buffer.isBuffer(value);
}
