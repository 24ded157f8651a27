import { type CastContext, cast, decide } from "../compile/casts.ts";
import type { AggregateClauses } from "../compile/clauses.ts";
import { distance } from "../compile/coercion.ts";
import { missingFunction } from "../compile/missing.ts";
import { commonType, isPadded, sortable } from "../compile/operators.ts";
import { parseTemplate, type Template } from "../compile/template.ts";
import { collated, literal } from "../compile/tree.ts";
import type { Typed } from "../compile/typed.ts";
import { SqlError } from "../errors.ts";
import { elementOf, isArray, type SqlType, typeInfo, UNKNOWN_OID } from "../types/types.ts";
import { DATETIME_SIGNATURES } from "./datetime-signatures.ts";
import { PRIVILEGE_SIGNATURES } from "./privileges.ts";
import { SIZE_SIGNATURES } from "./sizes.ts";
import { VALUE_AGGREGATES, VALUE_SCALARS } from "./value-signatures.ts";

/**
 * The scalar function signatures, one `name(argument types) result type` per line. An optional `=`
 * introduces the SQLite expression, with `$1`, `$2`, … for the arguments. Without it, the call goes
 * to the function `_name`, implemented in this directory. The types `any`, `anyarray`,
 * `ordered` (any sortable type) and `element` are polymorphic, and `item` is the element type of
 * the array argument. The placeholder after the last argument is the name of the first argument's
 * type, or of the element type if the function takes an array. A lookup in a catalog that is always
 * empty, such as that of triggers, is NULL.
 */
const SCALARS = `
lower(text) text
upper(text) text
initcap(text) text
length(text) int4 = length($1)
char_length(text) int4 = length($1)
character_length(text) int4 = length($1)
octet_length(text) int4 = octet_length($1)
length(bytea) int4 = length($1)
octet_length(bpchar) int4 = octet_length($1)
octet_length(bytea) int4 = length($1)
substr(text, int4) text
substr(text, int4, int4) text
substr(bytea, int4) bytea = _bytes_substr($1, $2)
substr(bytea, int4, int4) bytea = _bytes_substr($1, $2, $3)
substring(text, int4) text = _substr($1, $2)
substring(text, int4, int4) text = _substr($1, $2, $3)
substring(bytea, int4) bytea = _bytes_substr($1, $2)
substring(bytea, int4, int4) bytea = _bytes_substr($1, $2, $3)
bit_length(text) int4 = (octet_length($1) * 8)
get_byte(bytea, int4) int4
position(text, text) int4 = instr($1, $2)
left(text, int4) text
right(text, int4) text
replace(text, text, text) text
btrim(text) text = trim($1, ' ')
ltrim(text) text = ltrim($1, ' ')
rtrim(text) text = rtrim($1, ' ')
btrim(text, text) text = trim($1, $2)
ltrim(text, text) text = ltrim($1, $2)
rtrim(text, text) text = rtrim($1, $2)
strpos(text, text) int4 = instr($1, $2)
starts_with(text, text) bool = (instr($1, $2) = 1)
reverse(text) text
repeat(text, int4) text
lpad(text, int4) text = _lpad($1, $2, ' ')
rpad(text, int4) text = _rpad($1, $2, ' ')
lpad(text, int4, text) text
rpad(text, int4, text) text
split_part(text, text, int4) text
translate(text, text, text) text
ascii(text) int4
chr(int4) text
md5(text) text
md5(bytea) text
to_hex(int4) text = _to_hex($1, 32)
to_hex(int8) text = _to_hex($1, 64)
quote_ident(text) text
quote_literal(text) text
quote_nullable(text) text = coalesce(_quote_literal($1), 'NULL')
parse_ident(text) text[]
parse_ident(text, bool) text[]
encode(bytea, text) text
decode(text, text) bytea
regexp_replace(text, text, text) text = _regexp_replace($1, $2, $3, '')
regexp_replace(text, text, text, text) text
regexp_match(text, text) text[]
regexp_match(text, text, text) text[]
regexp_like(text, text) bool = _matches($1, $2, '')
regexp_like(text, text, text) bool = _matches($1, $2, $3)
regexp_count(text, text) int4
regexp_count(text, text, int4) int4
regexp_count(text, text, int4, text) int4
regexp_substr(text, text) text
regexp_substr(text, text, int4) text
regexp_substr(text, text, int4, int4) text
regexp_substr(text, text, int4, int4, text) text
regexp_substr(text, text, int4, int4, text, int4) text
substring(text, text, text) text = _substring_match($1, _similar_to_escape($2, $3))
substring(text, text) text = _substring_match($1, $2)
overlay(text, text, int4) text
overlay(text, text, int4, int4) text
sha224(bytea) bytea
sha256(bytea) bytea
sha384(bytea) bytea
sha512(bytea) bytea
similar_to(text, text) bool
similar_to(text, text, text) bool
similar_to(bpchar, text) bool
similar_to(bpchar, text, text) bool
regexp_split_to_array(text, text) text[]
regexp_split_to_array(text, text, text) text[]
like(text, text) bool
ilike(text, text) bool
like(text, text, text) bool
ilike(text, text, text) bool
like(bpchar, text) bool
ilike(bpchar, text) bool
like(bpchar, text, text) bool
ilike(bpchar, text, text) bool
random() float8
gen_random_uuid() uuid
uuid_generate_v4() uuid = _gen_random_uuid()
nextval(text) int8
nextval(regclass) int8 = _nextval(_cast_text($1, 'regclass'))
setval(text, int8) int8 = _setval($1, $2, 1)
setval(regclass, int8) int8 = _setval(_cast_text($1, 'regclass'), $2, 1)
setval(text, int8, bool) int8
setval(regclass, int8, bool) int8 = _setval(_cast_text($1, 'regclass'), $2, $3)
pg_notify(text, text) void = _pg_notify(coalesce($1, ''), coalesce($2, ''))
pg_notification_queue_usage() float8 = 0.0
version() text
current_database() name
current_catalog() name = _current_database()
current_schema() name
current_schemas(bool) name[]
current_user() name
session_user() name = _current_user()
current_role() name = _current_user()
user() name = _current_user()
current_setting(text) text
current_setting(text, bool) text
set_config(text, text, bool) text = _set_config($1, json_array($2), coalesce($3, 0))
pg_backend_pid() int4
pg_is_in_recovery() bool
pg_postmaster_start_time() timestamptz
pg_conf_load_time() timestamptz = _pg_postmaster_start_time()
inet_server_port() int4
inet_server_addr() text
inet_client_port() int4
inet_client_addr() text
pg_get_userbyid(oid) name
pg_encoding_to_char(int4) name
pg_char_to_encoding(name) int4
pg_client_encoding() name
getdatabaseencoding() name = 'UTF8'
format_type(oid, int4) text = _format_type($1, coalesce($2, -1))
to_regclass(text) regclass
to_regtype(text) regtype
pg_typeof(any) regtype = _type_oid($1)
pg_table_is_visible(oid) bool
pg_type_is_visible(oid) bool
pg_function_is_visible(oid) bool
pg_opclass_is_visible(oid) bool = NULL
pg_opfamily_is_visible(oid) bool = NULL
pg_conversion_is_visible(oid) bool = NULL
pg_operator_is_visible(oid) bool = NULL
pg_collation_is_visible(oid) bool
pg_ts_config_is_visible(oid) bool = NULL
pg_ts_dict_is_visible(oid) bool = NULL
pg_ts_parser_is_visible(oid) bool = NULL
pg_ts_template_is_visible(oid) bool = NULL
pg_statistics_obj_is_visible(oid) bool = NULL
pg_get_viewdef(oid) text
pg_get_viewdef(oid, bool) text = _pg_get_viewdef($1)
pg_get_viewdef(oid, int4) text = _pg_get_viewdef($1)
pg_get_viewdef(text) text = _pg_get_viewdef(_from_text($1, 'regclass'))
pg_get_viewdef(text, bool) text = _pg_get_viewdef(_from_text($1, 'regclass'))
pg_get_expr(text, oid) text = $1
pg_get_expr(text, oid, bool) text = $1
pg_get_indexdef(oid) text = _part_text($1, 0)
pg_get_indexdef(oid, int4, bool) text = _part_text($1, $2)
pg_get_constraintdef(oid) text = _part_text($1, 0)
pg_get_constraintdef(oid, bool) text = _constraint_text($1, $2)
pg_get_ruledef(oid) text
pg_get_ruledef(oid, bool) text = _pg_get_ruledef($1)
pg_get_triggerdef(oid, bool) text = NULL
pg_get_triggerdef(oid) text = NULL
pg_get_partkeydef(oid) text = NULL
pg_get_function_result(oid) text
pg_get_function_arguments(oid) text
pg_get_function_identity_arguments(oid) text = _pg_get_function_arguments($1)
pg_get_functiondef(oid) text
pg_get_serial_sequence(text, text) text
pg_get_statisticsobjdef_columns(oid) text = NULL
pg_relation_is_publishable(regclass) bool
_expanded_field(text, text) int4 = _expanded_field($1, $2)
acldefault(char, oid) text[] = NULL
pg_tablespace_location(oid) text = ''
obj_description(oid) text = _comment($1, 0)
obj_description(oid, name) text = _comment($1, 0, $2)
shobj_description(oid, name) text = NULL
col_description(oid, int4) text = _comment($1, $2)
pg_advisory_lock(int4, int4) void
pg_advisory_lock(int8) void
pg_advisory_lock_shared(int4, int4) void
pg_advisory_lock_shared(int8) void
pg_advisory_unlock(int4, int4) bool
pg_advisory_unlock(int8) bool
pg_advisory_unlock_shared(int4, int4) bool
pg_advisory_unlock_shared(int8) bool
pg_advisory_xact_lock(int4, int4) void
pg_advisory_xact_lock(int8) void
pg_advisory_xact_lock_shared(int4, int4) void
pg_advisory_xact_lock_shared(int8) void
pg_try_advisory_lock(int4, int4) bool
pg_try_advisory_lock(int8) bool
pg_try_advisory_lock_shared(int4, int4) bool
pg_try_advisory_lock_shared(int8) bool
pg_try_advisory_xact_lock(int4, int4) bool
pg_try_advisory_xact_lock(int8) bool
pg_try_advisory_xact_lock_shared(int4, int4) bool
pg_try_advisory_xact_lock_shared(int8) bool
pg_advisory_unlock_all() void
pg_cancel_backend(int4) bool
pg_terminate_backend(int4) bool
pg_terminate_backend(int4, int8) bool
pg_blocking_pids(int4) int4[]
`;

/**
 * The aggregate signatures, also usable as window functions. `#` marks the aggregate call.
 */
const AGGREGATES = `
count(any) int8 = count(#$1)
min(ordered) ordered = min(#$1)
max(ordered) ordered = max(#$1)
bool_and(bool) bool = min(#$1)
every(bool) bool = min(#$1)
bool_or(bool) bool = max(#$1)
`;

/** Functions that require an OVER clause. `compile/windows.ts` compiles those with an offset. */
const WINDOWS = `
row_number() int8 = row_number(#)
rank() int8 = rank(#)
dense_rank() int8 = dense_rank(#)
percent_rank() float8 = percent_rank(#)
cume_dist() float8 = cume_dist(#)
ntile(int4) int4 = ntile(#$1)
lag(element) element = lag(#$1)
lead(element) element = lead(#$1)
first_value(element) element = first_value(#$1)
last_value(element) element = last_value(#$1)
nth_value(element, int4) element = nth_value(#$1, $2)
`;

interface Signature {
  readonly parameterTypes: readonly string[];
  readonly resultType: string;
  readonly sql: string;
  /** `sql`, parsed at first use. */
  template?: Template;
  readonly kind: "scalar" | "aggregate" | "window";
}

const SIGNATURES = new Map<string, Signature[]>();

for (const [text, kind] of [
  [
    SCALARS + PRIVILEGE_SIGNATURES + SIZE_SIGNATURES + DATETIME_SIGNATURES + VALUE_SCALARS,
    "scalar",
  ],
  [AGGREGATES + VALUE_AGGREGATES, "aggregate"],
  [WINDOWS, "window"],
] as const) {
  for (const [, name, list, resultType, sql] of text.matchAll(
    /^(\w+)\((.*?)\) ([\w[\]]+)(?: = (.+))?$/gm,
  )) {
    const parameterTypes = (list as string).split(", ").filter((type) => type !== "");
    const placeholders = parameterTypes.map((_, at) => `$${at + 1}`).join(", ");
    const signature = {
      parameterTypes,
      resultType: resultType as string,
      sql: sql ?? `_${name}(${placeholders})`,
      kind,
    };
    const others = SIGNATURES.get(name as string);
    if (others === undefined) SIGNATURES.set(name as string, [signature]);
    else others.push(signature);
  }
}

export interface Resolved extends Typed {
  readonly kind: Signature["kind"];
}

/**
 * Picks the overload whose arguments need the cheapest casts.
 * @throws SqlError `42883` if none matches, `42725` if the call is ambiguous
 */
export function resolveCall(
  name: string,
  args: readonly Typed[],
  context: CastContext,
  position: number,
  clauses: AggregateClauses = {},
): Resolved {
  const signatures = SIGNATURES.get(name) ?? [];
  const [best, ...others] = signatures
    .flatMap((signature) => {
      const cost = costOf(signature, args);
      return cost === undefined ? [] : [{ signature, cost }];
    })
    .sort((a, b) => a.cost - b.cost);
  if (best === undefined)
    throw missingFunction(
      name,
      args.map(({ type }) => type),
      position,
    );
  // Within a category of types the preferred one wins, which is listed first.
  const isAmbiguous = others.some(
    ({ cost, signature }) =>
      cost === best.cost &&
      signature.resultType !== best.signature.resultType &&
      withoutZones(signature) !== withoutZones(best.signature),
  );
  if (isAmbiguous && args.every(({ type }) => type === "unknown"))
    throw new SqlError("42725", `function ${name}(${typeNames(args)}) is not unique`, {
      position,
      hint: "add casts",
    });
  return apply(best.signature, args, context, clauses);
}

const withoutZones = ({ parameterTypes }: Signature): string =>
  parameterTypes.join().replaceAll("timestamptz", "timestamp");

const typeNames = (args: readonly Typed[]) =>
  args.map(({ type }) => (type === "unknown" ? type : typeInfo(type).displayName)).join(", ");

function costOf({ parameterTypes }: Signature, args: readonly Typed[]): number | undefined {
  if (parameterTypes.length !== args.length) return undefined;
  if (arrayTypeOf(parameterTypes, args) === null) return undefined;
  let cost = 0;
  for (const [at, { type }] of args.entries()) {
    const more = costOfOne(type, parameterTypes[at] as string);
    if (more === undefined) return undefined;
    cost += more;
  }
  return cost;
}

const UNORDERED = new Set<SqlType>(["bool", "json", "jsonb", "interval", "uuid", "void"]);

function costOfOne(type: SqlType, wanted: string): number | undefined {
  switch (wanted) {
    case "any":
    case "element":
    case "item":
      return 0;
    case "ordered":
      return UNORDERED.has(type) || isArray(type) ? undefined : 0;
    case "anyarray":
      if (type === "unknown") return 1;
      return isArray(type) ? 0 : undefined;
    default:
      return distance(type, wanted as SqlType);
  }
}

/**
 * The array type to which the arguments for `anyarray` and `item` are cast.
 * @returns undefined if the signature has no such parameter, null if there is no such type
 */
function arrayTypeOf(
  parameterTypes: readonly string[],
  args: readonly Typed[],
): SqlType | null | undefined {
  const types = args.flatMap(({ type }, at): SqlType[] => {
    if (parameterTypes[at] === "anyarray") return [type === "unknown" ? type : elementOf(type)];
    return parameterTypes[at] === "item" ? [type] : [];
  });
  if (types.length === 0) return undefined;
  const common = types.reduce<SqlType | undefined>((a, b) => a && commonType(a, b), "unknown");
  if (common === undefined || isArray(common)) return null;
  if (common !== "unknown") return `${common}[]`;
  return types.length > 1 ? "text[]" : null;
}

function apply(
  signature: Signature,
  args: readonly Typed[],
  context: CastContext,
  clauses: AggregateClauses,
): Resolved {
  const first = args[0];
  const firstType = first === undefined || first.type === "unknown" ? "text" : first.type;
  const own = arrayTypeOf(signature.parameterTypes, args) ?? firstType;
  const wantedOf = (name: string, type: SqlType): SqlType => {
    if (name === "any") return type === "unknown" ? "text" : type;
    if (name === "item") return elementOf(own);
    // PostgreSQL has `min` and `max` for `text` but not for `varchar`.
    if (name === "ordered" && own === "varchar") return "text";
    return ["element", "ordered", "anyarray"].includes(name) ? own : (name as SqlType);
  };
  const values = args.map((value, at) => {
    const wanted = wantedOf(signature.parameterTypes[at] as string, value.type);
    return value.type === "unknown" ? decide(value, wanted, context) : cast(value, wanted, context);
  });
  signature.template ??= parseTemplate(signature.sql);
  const isExtreme = /^_?(min|max)/.test(signature.sql);
  // SQLite compares the inputs of these aggregates itself.
  const inputOf = (value: Typed) => {
    if (isPadded(value.type) && (isExtreme || clauses.isDistinct))
      return collated(value.sql, "RTRIM");
    return clauses.isDistinct && signature.sql.startsWith("count") ? sortable(value) : value.sql;
  };
  const typeName = literal(isArray(own) ? elementOf(own) : (values[0]?.type ?? own));
  const sql = signature.template(
    [...values.map(inputOf), typeName],
    isExtreme ? { ...clauses, isDistinct: false } : clauses,
  );
  if (signature.sql.startsWith("_type_oid")) {
    const isUntyped = first?.type === "unknown" && first.text !== undefined;
    const oid = isUntyped ? UNKNOWN_OID : typeInfo(values[0]?.type ?? "text").oid;
    return { sql: literal(BigInt(oid)), type: "regtype", kind: "scalar" };
  }
  const type = wantedOf(signature.resultType, own);
  return { sql, type, kind: signature.kind };
}

export const isFunction = (name: string): boolean => SIGNATURES.has(name);

export const isAggregate = (name: string): boolean =>
  SIGNATURES.get(name)?.[0]?.kind === "aggregate";

/** Every callable function name, for `pg_proc`. */
export const FUNCTION_NAMES: readonly string[] = [...SIGNATURES.keys()]
  .filter((name) => !name.startsWith("_"))
  .sort();

/** The OID of the first of `FUNCTION_NAMES`. */
export const FIRST_FUNCTION_OID = 100_000;

/** The types of the function with this OID. `pg_proc` has only the first overload of each name. */
export function describeFunction(oid: number): { arguments: string; result: string } | undefined {
  const [signature] = SIGNATURES.get(FUNCTION_NAMES[oid - FIRST_FUNCTION_OID] ?? "") ?? [];
  const nameOf = (type: string): string => {
    if (type === "any") return '"any"';
    if (["element", "item", "ordered"].includes(type)) return "anyelement";
    return type === "anyarray" ? type : typeInfo(type as SqlType).displayName;
  };
  if (signature === undefined) return undefined;
  const { parameterTypes, resultType } = signature;
  return { arguments: parameterTypes.map(nameOf).join(", "), result: nameOf(resultType) };
}
