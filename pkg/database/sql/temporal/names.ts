export const MONTH_NAMES: readonly string[] =
  "January February March April May June July August September October November December".split(
    " ",
  );

export const DAY_NAMES: readonly string[] =
  "Sunday Monday Tuesday Wednesday Thursday Friday Saturday".split(" ");

const UNIT_SPELLINGS = {
  microsecond: "microsecon us usec usecs usecond useconds",
  millisecond: "millisecon ms msec msecs msecond mseconds",
  second: "s sec secs second seconds",
  minute: "m min mins minute minutes",
  hour: "h hr hrs hour hours",
  day: "d day days",
  week: "w week weeks",
  month: "mon mons month months",
  quarter: "qtr quarter",
  year: "y yr yrs year years",
  decade: "dec decs decade decades",
  century: "c cent century centuries",
  millennium: "mil mils millennium millennia",
  timezone: "timezone",
  timezone_hour: "timezone_h",
  timezone_minute: "timezone_m",
} as const;

export type Unit = keyof typeof UNIT_SPELLINGS;

const UNITS: ReadonlyMap<string, Unit> = new Map(
  Object.entries(UNIT_SPELLINGS).flatMap(([unit, spellings]) =>
    spellings.split(" ").map((spelling) => [spelling, unit as Unit] as const),
  ),
);

/** PostgreSQL compares only the first 10 characters of a unit. */
export const findUnit = (word: string): Unit | undefined =>
  UNITS.get(word.slice(0, 10).toLowerCase());
