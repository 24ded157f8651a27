const MIDNIGHT = "_date_to_timestamp(_timestamp_to_date(_to_local(_now())))";
const TIMESTAMP_FIELDS = "int4, int4, int4, int4, int4, float8";
const MAKE_TIMESTAMP = "_make_timestamp($1, $2, $3, $4, $5, $6)";

const DATE_AND_TIME = "_add_to_timestamp(_date_to_timestamp($1), _time_to_interval($2))";

/** Each period of OVERLAPS ends at a time, or after an interval. */
const overlaps = ["timestamptz", "timestamp", "time"].flatMap((type) => {
  const ends = (start: number) => [
    [type, `$${start + 1}`],
    ["interval", `_add_to_${type}($${start}, $${start + 1})`],
  ];
  return ends(1).flatMap(([a, first]) =>
    ends(3).map(
      ([b, second]) =>
        `overlaps(${type}, ${a}, ${type}, ${b}) bool = _overlaps($1, ${first}, $3, ${second})`,
    ),
  );
});

const extractions = ["date", "time", "timestamp", "timestamptz", "interval"].map((type) => {
  const field = `_extract_${type}($1, $2)`;
  // Unlike `extract`, `date_part` takes a date as a timestamp.
  const part = type === "date" ? "_extract_timestamp($1, _date_to_timestamp($2))" : field;
  return `extract(text, ${type}) numeric = _from_text(${field}, 'numeric')
date_part(text, ${type}) float8 = _from_text(${part}, 'float8')`;
});

const INTERVAL_FIELDS = ["int4", "int4", "int4", "int4", "int4", "int4", "float8"];
const intervalConstructors = [0, 1, 2, 3, 4, 5, 6, 7].map(
  (count) => `make_interval(${INTERVAL_FIELDS.slice(0, count).join(", ")}) interval`,
);

/** The date and time functions, in the notation of `signatures.ts`. */
export const DATETIME_SIGNATURES: string = `
now() timestamptz
current_timestamp() timestamptz = _now()
transaction_timestamp() timestamptz = _now()
statement_timestamp() timestamptz
clock_timestamp() timestamptz
localtimestamp() timestamp = _to_local(_now())
current_date() date = _timestamp_to_date(_to_local(_now()))
localtime() time = _timestamp_to_time(_to_local(_now()))
current_timestamp(int4) timestamptz = _round_timestamp(_now(), $1)
localtimestamp(int4) timestamp = _round_timestamp(_to_local(_now()), $1)
localtime(int4) time = _round_time(_timestamp_to_time(_to_local(_now())), $1)
date(text) date = _from_text($1, 'date')
date(date) date = $1
date(timestamp) date = _timestamp_to_date($1)
date(timestamptz) date = _timestamp_to_date(_to_local($1))
timestamp(date, time) timestamp = ${DATE_AND_TIME}
timestamptz(date, time) timestamptz = _from_local(${DATE_AND_TIME})
interval(text, text, text, int4) interval
${overlaps.join("\n")}
${extractions.join("\n")}
date_trunc(text, timestamp) timestamp
date_trunc(text, timestamptz) timestamptz = _truncate_timestamptz($1, $2)
date_trunc(text, timestamptz, text) timestamptz
date_trunc(text, interval) interval = _truncate_interval($1, $2)
date_bin(interval, timestamptz, timestamptz) timestamptz
date_bin(interval, timestamp, timestamp) timestamp
timezone(text, timestamptz) timestamp = _to_zone($1, $2)
timezone(text, timestamp) timestamptz = _from_zone($1, $2)
timezone(interval, timestamptz) timestamp = _to_offset($1, $2)
timezone(interval, timestamp) timestamptz = _from_offset($1, $2)
age(timestamptz, timestamptz) interval = _age_timestamptz($1, $2)
age(timestamp, timestamp) interval
age(timestamptz) interval = _age_timestamptz(_from_local(${MIDNIGHT}), $1)
age(timestamp) interval = _age(${MIDNIGHT}, $1)
isfinite(date) bool = (NOT _is_infinite_date($1))
isfinite(timestamp) bool = (NOT _is_infinite($1))
isfinite(timestamptz) bool = (NOT _is_infinite($1))
isfinite(interval) bool = (length($1) > 0)
make_date(int4, int4, int4) date
make_time(int4, int4, float8) time
make_timestamp(${TIMESTAMP_FIELDS}) timestamp
make_timestamptz(${TIMESTAMP_FIELDS}) timestamptz = _from_local(${MAKE_TIMESTAMP})
make_timestamptz(${TIMESTAMP_FIELDS}, text) timestamptz = _from_constructor_zone($7, ${MAKE_TIMESTAMP})
${intervalConstructors.join("\n")}
justify_days(interval) interval
justify_hours(interval) interval
justify_interval(interval) interval
to_timestamp(text, text) timestamptz
to_timestamp(float8) timestamptz = _from_epoch($1)
to_date(text, text) date
to_char(timestamp, text) text = _format_timestamp($1, $2)
to_char(timestamptz, text) text = _format_timestamptz($1, $2)
to_char(interval, text) text = _format_interval($1, $2)
`;
