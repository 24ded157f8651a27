import { seededChoice } from "./engine-fixture.ts";

/** Zones whose rules since 1980 are the same in all recent releases of the time zone database. */
const ZONES = `UTC Europe/Berlin America/New_York Australia/Lord_Howe Asia/Kolkata Europe/London
  America/St_Johns Pacific/Apia America/Sao_Paulo UTC+3 <+0545>-5:45 AAA-2BBB,M3.5.0/3,M10.5.0/4`.split(
  /\s+/,
);

const UNITS =
  `microseconds milliseconds second minute hour day week month quarter year decade century
  millennium epoch dow isodow doy isoyear julian timezone timezone_hour`.split(/\s+/);

const PATTERNS =
  `YYYY YY Y,YYY IYYY MM Mon MONTH FMMonth RM DD DDD IDDD FMDDth D ID Dy day W WW IW Q CC J
  HH HH24 MI SS SSSS MS US FF2 AM p.m. BC TZ TZH TZM OF "at"`.split(/\s+/);

/** Generates settings and date/time queries, of which about a fifth are invalid. */
export function temporalStatements(seed: number, count: number): readonly string[] {
  const pick = seededChoice(seed);
  const some = (item: () => string, separator: string) =>
    Array.from({ length: pick(1, 2, 2, 3, 4) }, item).join(separator);
  const transitionDay = () =>
    pick("2024-03-31", "2024-10-27", "2024-03-10", "2024-11-03", "2011-12-30", "2018-11-04");
  const anyDate = () =>
    pick(transitionDay(), transitionDay(), "2000-02-29", "1999-01-31", "2021-01-03");
  const clock = () =>
    pick("00:00", "01:30", "02:00", "02:30", "03:00:00.5", "23:59:59.999999", "12:05");
  const local = () => `${anyDate()} ${clock()}`;
  const dateField = () =>
    pick(
      anyDate(),
      anyDate(),
      "3/4/2024",
      "2021/1/1",
      "13.2.99",
      "Jan 8 1999",
      "8-feb-04",
      "19990108",
      "1999.008",
      "J2451187",
      "990108",
      "March 3, 2001",
      "2023-02-29",
      "infinity",
    );
  const timeField = () =>
    pick(
      clock(),
      clock(),
      "9:05 PM",
      "12:00 am",
      "040506",
      "T04:05",
      "24:00",
      "23:59:60",
      "25:00",
      "",
    );
  const zoneField = () =>
    pick("", "", "Z", "+02", "-0830", "+05:45", "CEST", "BST", "pst", "MSK", "+16", "Asia/Tokyo");
  const input = () => `${dateField()} ${timeField()} ${zoneField()}`;
  const quantity = () =>
    `${pick("1", "-1", "+2", "13", "1.5", "-0.25", "36", "100")} ${pick("year", "mons", "week", "days", "h", "min", "seconds", "ms", "decade")}`;
  const intervalText = () =>
    pick(
      some(quantity, " "),
      quantity(),
      quantity(),
      `${quantity()} ago`,
      "1-2",
      "-1 2:03:04",
      "-3 days +4:05",
      "P1Y2M3DT4H5M6.5S",
      "P0001-02-03T04:05:06",
      "P0DT-1.5H",
      "24:00",
    );
  const interval = () => `interval '${intervalText()}'`;
  const instant = () => `timestamptz '${local()}${pick("", "Z")}'`;
  const value = () =>
    pick(
      instant(),
      instant(),
      `timestamp '${local()}'`,
      `date '${anyDate()}'`,
      `time '${clock()}'`,
      interval(),
    );
  const template = () => some(() => pick(...PATTERNS), pick(" ", "-", ":"));
  const roundTrip = (form: string) => `to_timestamp(to_char(${instant()}, '${form}'), '${form}')`;
  const type = () => pick("date", "timestamp", "timestamptz", "timestamptz", "time");
  const expressions: readonly (() => string)[] = [
    () => `'${input()}'::${type()}`,
    () => `'${input()}'::${type()}`,
    () => `${interval()} ${pick("", "", "day", "hour to minute", "minute to second(1)", "year")}`,
    () => `${value()} ${pick("+", "-")} ${interval()}`,
    () => `${value()} ${pick("-", "-", "+", "<", "=")} ${value()}`,
    () => `${interval()} ${pick("*", "/")} ${pick("3", "-0.3", "7.5::float8", "0")}`,
    () => `(${value()})::${pick(type(), "text", "timestamp(0)")}`,
    () => `extract(${pick(...UNITS)} from ${value()})`,
    () => `date_part('${pick(...UNITS.filter((unit) => unit !== "julian"))}', ${value()})`,
    () => `date_trunc('${pick(...UNITS.slice(0, 14))}', ${value()})`,
    () =>
      `${pick(instant(), `timestamp '${local()}'`)} at time zone '${pick(...ZONES, "CET", "+3")}'`,
    () => `age(${instant()}, ${instant()})`,
    () => `justify_${pick("days", "hours", "interval")}(${interval()})`,
    () => `to_char(${value()}, '${template()}')`,
    () => roundTrip(`YYYY ${template()}`),
    () => `to_json(${value()})`,
    () =>
      `(${instant()}, ${pick(instant(), interval(), "null::timestamptz")}) overlaps (${instant()}, ${instant()})`,
  ];
  const settings: readonly (() => string)[] = [
    () => `set time zone '${pick(...ZONES)}'`,
    () => `set time zone '${pick(...ZONES)}'`,
    () => `set datestyle = ${pick("iso", "iso", "sql", "postgres", "german", "dmy", "ymd", "mdy")}`,
    () => `set intervalstyle = ${pick("postgres", "postgres_verbose", "sql_standard", "iso_8601")}`,
  ];
  return Array.from({ length: count }, (_, at) =>
    at % 10 === 0
      ? pick(...settings)()
      : `select x, pg_typeof(x) from (select ${pick(...expressions)()} as x) s`,
  );
}
