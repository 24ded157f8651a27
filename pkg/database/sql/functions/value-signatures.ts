/** The signatures of the number, array and JSON functions, in the notation of `signatures.ts`. */

const each = (names: string, line: (name: string) => string): string =>
  names.split(" ").map(line).join("\n");

const FLOAT_FUNCTIONS = "ceil floor trunc round sqrt cbrt degrees radians";
/** SQLite has these under the same names; see `libm`. */
const LIBM_FUNCTIONS = "exp ln log10 sin cos tan asin acos atan sinh cosh tanh asinh acosh atanh";

export const VALUE_SCALARS = `
${each(FLOAT_FUNCTIONS, (name) => `${name}(float8) float8`)}
${each(LIBM_FUNCTIONS, (name) => `${name}(float8) float8 = _libm(_${name}($1), ${name}($1))`)}
cot(float8) float8 = _libm(_cot($1), 1 / tan($1))
${each("ceil floor sign abs sqrt exp ln log10", (name) => `${name}(numeric) numeric = _numeric_${name}($1)`)}
${each("log power div gcd lcm", (name) => `${name}(numeric, numeric) numeric = _numeric_${name}($1, $2)`)}
${each("round trunc", (name) => `${name}(numeric) numeric = _numeric_${name}($1, 0)`)}
${each("round trunc", (name) => `${name}(numeric, int4) numeric = _numeric_${name}($1, $2)`)}
${each("int2 int4 int8", (type) => `abs(${type}) ${type} = _integer_abs($1, $2)`)}
${each("int2 int4 int8", (type) => `mod(${type}, ${type}) ${type} = _integer_modulo($1, $2)`)}
${each("int4 int8", (type) => `gcd(${type}, ${type}) ${type} = _gcd($1, $2, $3)`)}
${each("int4 int8", (type) => `lcm(${type}, ${type}) ${type} = _lcm($1, $2, $3)`)}
${each("float4 float8", (type) => `abs(${type}) ${type} = _float_abs($1)`)}
ceiling(float8) float8 = _ceil($1)
ceiling(numeric) numeric = _numeric_ceil($1)
sign(float8) float8 = _float_sign($1)
log(float8) float8 = _libm(_log10($1), log10($1))
log(numeric) numeric = _numeric_log10($1)
${each("power pow", (name) => `${name}(float8, float8) float8 = _libm(_power($1, $2), pow($1, $2))`)}
pow(numeric, numeric) numeric = _numeric_power($1, $2)
mod(numeric, numeric) numeric = _numeric_modulo($1, $2)
pi() float8 = pi()
atan2(float8, float8) float8 = _libm(_atan2($1, $2), atan2($1, $2))
scale(numeric) int4
min_scale(numeric) int4
trim_scale(numeric) numeric
factorial(int8) numeric
width_bucket(float8, float8, float8, int4) int4 = _float_bucket($1, $2, $3, $4)
width_bucket(numeric, numeric, numeric, int4) int4 = _numeric_bucket($1, $2, $3, $4)
to_char(numeric, text) text = _number_text($1, $2)
${each("int2 int4 int8", (type) => `to_char(${type}, text) text = _number_text(_cast_number($1, $3, 'numeric'), $2)`)}
to_char(float4, text) text = _float_text($1, $2, 6)
to_char(float8, text) text = _float_text($1, $2, 15)
string_to_array(text, text) text[] = _split_text($1, $2, NULL)
string_to_array(text, text, text) text[] = _split_text($1, $2, $3)
array_length(anyarray, int4) int4
array_upper(anyarray, int4) int4 = _array_length($1, $2)
array_lower(anyarray, int4) int4 = iif(_array_length($1, $2) > 0, 1, NULL)
array_ndims(anyarray) int4
array_dims(anyarray) text
cardinality(anyarray) int4
array_append(anyarray, item) anyarray = _array_append($1, $2, $3)
array_prepend(item, anyarray) anyarray = _array_prepend($1, $2, $3)
array_cat(anyarray, anyarray) anyarray = _array_cat($1, $2, $3)
array_remove(anyarray, item) anyarray = _array_remove($1, $2, $3)
array_replace(anyarray, item, item) anyarray = _array_replace($1, $2, $3, $4)
array_position(anyarray, item) int4 = _array_position($1, $2, 1, $3)
array_position(anyarray, item, int4) int4 = _array_position($1, $2, $3, $4)
array_positions(anyarray, item) int4[] = _array_positions($1, $2, $3)
array_fill(item, int4[]) anyarray
trim_array(anyarray, int4) anyarray = _trim_array($1, $2, $3)
array_to_json(anyarray) json = _to_json($1, $2 || '[]')
jsonb_set(jsonb, text[], jsonb) jsonb = _jsonb_set($1, $2, $3, 1)
jsonb_set(jsonb, text[], jsonb, bool) jsonb
jsonb_insert(jsonb, text[], jsonb) jsonb = _jsonb_insert($1, $2, $3, 0)
jsonb_insert(jsonb, text[], jsonb, bool) jsonb
json_strip_nulls(json) json
jsonb_strip_nulls(jsonb) jsonb = _json_strip_nulls(_cast_text($1, 'jsonb'))
${each("json jsonb", (type) => `${type}_typeof(${type}) text = _jsonb_typeof($1)`)}
${each("json jsonb", (type) => `${type}_array_length(${type}) int4 = _jsonb_array_length($1)`)}
${each("json jsonb", (type) => `${type}_object(text[]) ${type} = _json_of_texts($1)`)}
${each("json jsonb", (type) => `${type}_object(text[], text[]) ${type} = _json_of_texts($1, $2)`)}
jsonb_pretty(jsonb) text
jsonb_exists(jsonb, text) bool = _json_has_key($1, $2)
jsonb_exists_any(jsonb, text[]) bool = _json_has_any($1, $2)
jsonb_exists_all(jsonb, text[]) bool = _json_has_all($1, $2)
jsonb_contains(jsonb, jsonb) bool = _json_contains($1, $2)
jsonb_contained(jsonb, jsonb) bool = _json_contains($2, $1)
jsonb_concat(jsonb, jsonb) jsonb = _json_merged($1, $2)
jsonb_delete(jsonb, text) jsonb = _json_without($1, $2)
jsonb_delete(jsonb, int4) jsonb = _json_without($1, $2)
jsonb_delete_path(jsonb, text[]) jsonb = _json_without_path($1, $2)
`;

const statistic = (name: string, implementation: string): string =>
  [
    each(
      "int2 int4 int8 numeric",
      (type) => `${name}(${type}) numeric = _${implementation}_exact(#$1)`,
    ),
    `${name}(float8) float8 = _${implementation}_float(#$1)`,
  ].join("\n");

export const VALUE_AGGREGATES = `
sum(int2) int8 = sum(#$1)
sum(int4) int8 = sum(#$1)
sum(int8) numeric = _sum_exact(#$1)
sum(numeric) numeric = _sum_exact(#$1)
sum(float4) float4 = _sum_float4(#$1)
sum(float8) float8 = _sum_float8(#$1)
sum(interval) interval = _sum_interval(#$1)
avg(interval) interval = _avg_interval(#$1)
${each("avg var_samp var_pop stddev_samp stddev_pop", (name) => statistic(name, name))}
${statistic("variance", "var_samp")}
${statistic("stddev", "stddev_samp")}
${each("min max", (name) => `${name}(interval) interval = _${name}_by(#$1, $2)`)}
${each("min max", (name) => `${name}(anyarray) anyarray = _${name}_by(#$1, $2 || '[]')`)}
${each("bit_and bit_or bit_xor", (name) => each("int2 int4 int8", (type) => `${name}(${type}) ${type} = _${name}(#$1)`))}
`;
