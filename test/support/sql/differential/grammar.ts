/**
 * The rules of generated expressions, one per line: result types, `=` or `!`, and a template. A rule
 * with `!` can fail on ordinary values. In a template:
 *
 * - `{int4}` is an operand of that type, and `{int}` one of a type from `GROUPS`.
 * - `{T}` has the result type, `{E}` is its element type, and all `{U}` have one random type.
 * - `{?T}` is evaluated only under a condition. SQL leaves open whether it can then fail, so it is
 *   generated from infallible rules.
 * - `{a|b}` is one of the words, and `{$name}` a word from `WORDS`.
 */
import { TYPES, type Type } from "./values.ts";

const ELEMENTS = ["int4", "text", "numeric", "date", "bool"] as const;

export const GROUPS: Readonly<Record<string, readonly Type[]>> = {
  any: TYPES,
  int: ["int2", "int4", "int8"],
  exact: ["int2", "int4", "int8", "numeric"],
  number: ["int2", "int4", "int8", "numeric", "float4", "float8"],
  string: ["text", "varchar"],
  moment: ["date", "timestamp", "timestamptz"],
  element: ELEMENTS,
  array: ELEMENTS.map((type) => `${type}[]` as const),
};

export const TIME_ZONES = ["UTC", "Europe/Berlin", "America/New_York", "Asia/Kathmandu"] as const;

const strings = (text: string) => text.split(" ").map((word) => `'${word}'`);

export const WORDS: Readonly<Record<string, readonly string[]>> = {
  compare: ["=", "<>", "<", "<=", ">", ">="],
  not: ["", "NOT"],
  small: ["0", "1", "2", "3", "(-1)", "(-2)"],
  count: ["0", "1", "2", "5"],
  zone: strings(`${TIME_ZONES.join(" ")} CET EST Australia/Lord_Howe`),
  dateField: "year month day dow isodow doy week quarter isoyear decade century epoch".split(" "),
  timeField: "hour minute second milliseconds microseconds epoch".split(" "),
  unit: strings("year quarter month week day hour minute second"),
  like: strings("a% %b% _ % a\\% _b_ A_% %\\_%"),
  similar: strings("a% (a|b)+ _*c [a-c]{2,} %\\d"),
  regex: strings(
    "a ^a b$ a|ab (a)(b)? [a-c]+ \\w+ \\s* (a|b)*c? .*?b ^.?$ \\d+ [^,]* (.)\\1 \\ma (a*)+ x* [[:upper:]] (?i)A",
  ),
  flags: strings("g i gi gm n"),
  key: strings("a b aa n"),
  path: strings("{a} {b,0} {b,a} {0} {-1} {}"),
  numberFormat: strings("999D99 FM990.00 S0009"),
  timeFormat: strings("YYYY-MM-DD HH24:MI:SS Mon,Dy,DDD IYYY-IW SSSS HH12AM.MS"),
};

const RULES = `
any = CASE WHEN {?bool} THEN {?T} ELSE {?T} END
any = CASE {?U} WHEN {?U} THEN {?T} WHEN {?U} THEN {?T} END
any = coalesce({?T}, {?T})
any = nullif({T}, {T})
any = {greatest|least}({T}, {T})
any = (SELECT {T})
any ! ({T}::text)::{type}
element = ({T[]})[{int4}]
bool = {U} {$compare} {U}
bool = {U} {$compare} {U}
bool = {number} {$compare} {number}
bool = {moment} {$compare} {moment}
bool = {string} {$compare} {string}
bool = {?bool} {AND|OR} {?bool}
bool = NOT {bool}
bool = {any} IS {$not} NULL
bool = {bool} IS {$not} {TRUE|FALSE|UNKNOWN}
bool = {U} IS {$not} DISTINCT FROM {U}
bool = {?U} {$not} IN ({?U}, {?U})
bool = {?number} {$not} IN ({?exact}, {?exact}, {?exact})
bool = {?U} {$not} BETWEEN {|SYMMETRIC} {?U} AND {?U}
bool = ({?U}, {?int}) {$compare} ({?U}, {?int})
bool = ({?any}, {?any}) IS {$not} NULL
bool = {?int} {$compare} {ANY|ALL} ({?int4[]})
bool = {?exact} {$compare} {ANY|ALL} ({?numeric[]})
bool = {?moment} {$compare} {ANY|ALL} ({?date[]})
bool = {?text} {$compare} {ANY|ALL} ({?text[]})
bool = {?text} {$not} {LIKE|ILIKE} {ANY|ALL} ({?text[]})
bool = {string} {$not} {LIKE|ILIKE} {$like}
bool = {text} {$not} SIMILAR TO {$similar}
bool = {text} {~|~*|!~} {$regex}
bool = starts_with({text}, {text})
bool = {int4[]} {@>|<@|&&} {int4[]}
bool = {numeric[]} {@>|<@|&&} {numeric[]}
bool = {jsonb} {@>|<@} {jsonb}
bool = {jsonb} ? {$key}
bool = {int4}::bool
int2 ! {int2} {+|-|*|/|%} {int2}
int4 = {int4} {+|-|*} {int2}
int4 = {int4} {+|-} {int4}
int4 ! {int4} {*|/|%} {int4}
int8 = {int8} {+|-} {int}
int8 ! {int} {*|/|%} {int8}
int ! {T} {&|#} {T}
int ! {T} {<<|>>} {int4}
int ! ~{T}
int ! mod({T}, {T})
int ! {number}::{type}
int ! {text}::{type}
number = -{T}
number = abs({T})
int4 = {length|octet_length|ascii}({string})
int4 = length({bytea})
int4 = position({text} IN {text})
int4 = cardinality({array})
int4 = {array_length|array_upper|array_lower}({array}, 1)
int4 = array_position({int4[]}, {int4})
int4 = {bool}::int4
int4 ! {date} - {date}
int4 ! jsonb_array_length({jsonb})
numeric = {numeric} {+|-|*} {exact}
numeric = {exact} {+|-|*} {numeric}
numeric ! {numeric} {/|%} {exact}
numeric ! {exact} / {numeric}
numeric ! div({numeric}, {numeric})
numeric = {round|trunc}({numeric}, {$small})
numeric = {round|trunc|ceil|floor|sign}({numeric})
numeric ! sqrt({numeric})
numeric ! {numeric} ^ {$count}
numeric = {number}::numeric
numeric ! {number}::numeric({5,2|3|20,10|38,18})
numeric ! {jsonb}::numeric
numeric ! extract({$dateField} FROM {moment})
numeric ! extract({$timeField} FROM {timestamptz})
numeric ! extract({$timeField} FROM {time})
numeric ! extract({year|month|day|hour|second|epoch} FROM {interval})
float4 ! {float4} {+|-|*|/} {float4}
float4 ! {number}::float4
float8 = {float8} {+|-} {int}
float8 ! {float8} {+|-|*|/} {number}
float8 ! {number} {+|*} {float8}
float8 ! {round|trunc|ceil|floor|sign|sqrt}({float8})
float8 = {int}::float8
float8 ! {number}::float8
float8 ! date_part('{$dateField}', {timestamp})
text = {string} || {string}
text = {text} || {int}
text = {any}::text
text = {any}::text
text = concat({any}, {any})
text = concat_ws({text}, {any}, {any})
text = {lower|upper|initcap|reverse|md5|btrim|quote_literal|quote_ident}({text})
text = {left|right}({text}, {$small})
text = {ltrim|rtrim|btrim}({text}, {text})
text = substring({text} FROM {$small} FOR {$count})
text ! substr({text}, {int4}, {int4})
text ! overlay({text} PLACING {text} FROM {$small} FOR {$small})
text = {lpad|rpad}({text}, {$small}, {text})
text = repeat({text}, {$small})
text = {replace|translate}({text}, {text}, {text})
text ! split_part({text}, {text}, {int4})
text = substring({text} FROM {$regex})
text = regexp_replace({text}, {$regex}, '<\\&\\1>', {$flags})
text = format('%s/%L/%3s', {any}, {any}, {int})
text = encode({bytea}, '{hex|base64}')
text = to_hex({int4})
text = array_to_string({array}, {text})
text = jsonb_typeof({jsonb})
text = {jsonb} ->> {$key}
text = {jsonb} ->> {$small}
text = {jsonb} #>> {$path}
text ! to_char({timestamptz}, {$timeFormat})
text ! to_char({numeric}, {$numberFormat})
text = pg_typeof({?any})::text
varchar = {string}::varchar({1|3})
bytea = {bytea} || {bytea}
bytea = sha256({bytea})
bytea = substring({bytea} FROM {$small})
date = {date} {+|-} {int2}
date = {moment}::date
date ! make_date(2023 + {$small}, {$count}, 26 + {$count})
time = {timestamp}::time
time = {timestamptz}::time
time = {time} {+|-} {interval}
timestamp = {timestamp} {+|-} {interval}
timestamp = {date} {+|-} {interval}
timestamp = {date} + {time}
timestamp = {moment}::timestamp
timestamp = {timestamptz} AT TIME ZONE {$zone}
timestamp = date_trunc({$unit}, {timestamp})
timestamptz = {timestamptz} {+|-} {interval}
timestamptz = {moment}::timestamptz
timestamptz = {timestamp} AT TIME ZONE {$zone}
timestamptz = date_trunc({$unit}, {timestamptz})
timestamptz = date_trunc({$unit}, {timestamptz}, {$zone})
timestamptz = to_timestamp({int4})
interval = {interval} {+|-} {interval}
interval = -{interval}
interval ! {interval} {*|/} {float8}
interval = {interval} * {$small}
interval ! {timestamp} - {timestamp}
interval ! {timestamptz} - {moment}
interval = {time} - {time}
interval ! age({timestamp}, {timestamp})
interval = {justify_days|justify_hours|justify_interval}({interval})
jsonb = to_jsonb({any})
jsonb = jsonb_build_array({any}, {any})
jsonb = jsonb_build_object({$key}, {any}, {$key}, {any})
jsonb = {jsonb} -> {$key}
jsonb = {jsonb} -> {$small}
jsonb = {jsonb} #> {$path}
jsonb = {jsonb} || {jsonb}
jsonb = jsonb_strip_nulls({jsonb})
jsonb ! {jsonb} - {$key}
jsonb ! {jsonb} - {$small}
jsonb ! jsonb_set({jsonb}, {$path}, {jsonb})
array = ARRAY[{E}, {E}]
array = {T} || {T}
array = {T} || {E}
array = {array_append|array_remove}({T}, {E})
array = array_cat({T}, {T})
array = ARRAY(SELECT x FROM unnest({T}) x ORDER BY x {ASC|DESC}, x::text)
numeric[] = {int4[]}::numeric[]
text[] = {array}::text[]
text[] = string_to_array({text}, {text})
text[] = regexp_match({text}, {$regex})
text[] = regexp_split_to_array({text}, {$regex})
`;

export interface Rule {
  readonly types: readonly Type[];
  readonly canFail: boolean;
  readonly template: string;
}

export const GRAMMAR: readonly Rule[] = Array.from(
  RULES.matchAll(/^(\S+) ([=!]) (.+)$/gm),
  ([, name = "", sign, template = ""]) => ({
    types: GROUPS[name] ?? [name as Type],
    canFail: sign === "!",
    template,
  }),
);
