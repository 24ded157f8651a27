/** A type's `pg_type` attributes. Clients hard-code these OIDs. */
export interface TypeInfo {
  readonly oid: number;
  readonly arrayOid: number;
  /** The type's storage size in bytes (`typlen`); -1 for variable length. */
  readonly size: number;
  /** The one-letter `typcategory`, used to resolve casts. */
  readonly category: string;
  /** The name that `format_type` shows. */
  readonly displayName: string;
}

const TYPES = {
  bool: [16, 1000, 1, "B", "boolean"],
  bytea: [17, 1001, -1, "U", "bytea"],
  char: [18, 1002, 1, "Z", '"char"'],
  name: [19, 1003, 64, "S", "name"],
  int8: [20, 1016, 8, "N", "bigint"],
  int2: [21, 1005, 2, "N", "smallint"],
  int2vector: [22, 1006, -1, "A", "int2vector"],
  int4: [23, 1007, 4, "N", "integer"],
  regproc: [24, 1008, 4, "N", "regproc"],
  text: [25, 1009, -1, "S", "text"],
  oid: [26, 1028, 4, "N", "oid"],
  oidvector: [30, 1013, -1, "A", "oidvector"],
  json: [114, 199, -1, "U", "json"],
  float4: [700, 1021, 4, "N", "real"],
  float8: [701, 1022, 8, "N", "double precision"],
  bpchar: [1042, 1014, -1, "S", "character"],
  varchar: [1043, 1015, -1, "S", "character varying"],
  date: [1082, 1182, 4, "D", "date"],
  time: [1083, 1183, 8, "D", "time without time zone"],
  timestamp: [1114, 1115, 8, "D", "timestamp without time zone"],
  timestamptz: [1184, 1185, 8, "D", "timestamp with time zone"],
  interval: [1186, 1187, 16, "T", "interval"],
  numeric: [1700, 1231, -1, "N", "numeric"],
  regclass: [2205, 2210, 4, "N", "regclass"],
  regtype: [2206, 2211, 4, "N", "regtype"],
  void: [2278, 0, 4, "P", "void"],
  uuid: [2950, 2951, 16, "U", "uuid"],
  jsonb: [3802, 3807, -1, "U", "jsonb"],
  regnamespace: [4089, 4090, 4, "N", "regnamespace"],
  regrole: [4096, 4097, 4, "N", "regrole"],
} as const satisfies Record<string, readonly [number, number, number, string, string]>;

export type BaseType = keyof typeof TYPES;
/** `unknown` is the type of a string literal or parameter until its context resolves it. */
export type SqlType = BaseType | `${BaseType}[]` | "unknown";

export const BASE_TYPES = Object.keys(TYPES) as readonly BaseType[];

const ALIASES: Readonly<Record<string, BaseType>> = {
  boolean: "bool",
  smallint: "int2",
  int: "int4",
  integer: "int4",
  bigint: "int8",
  real: "float4",
  float: "float8",
  double: "float8",
  decimal: "numeric",
  dec: "numeric",
  character: "bpchar",
  string: "text",
};

export function typeInfo(type: SqlType): TypeInfo {
  const base = type === "unknown" ? "text" : elementOf(type);
  const [oid, arrayOid, size, category, displayName] = TYPES[base];
  if (!isArray(type)) return { oid, arrayOid, size, category, displayName };
  return { oid: arrayOid, arrayOid: 0, size: -1, category: "A", displayName: `${displayName}[]` };
}

export const isArray = (type: SqlType): type is `${BaseType}[]` => type.endsWith("[]");

/** The element type of an array; any other type is returned unchanged. */
export function elementOf(type: SqlType): BaseType {
  return (isArray(type) ? type.slice(0, -2) : type) as BaseType;
}

/** Looks up a type by name; returns undefined if it is not supported. */
export function typeNamed(name: string): BaseType | undefined {
  if (Object.hasOwn(TYPES, name)) return name as BaseType;
  return Object.hasOwn(ALIASES, name) ? ALIASES[name] : undefined;
}

/** Like `typeNamed`, but also accepts the name that `format_type` shows. */
export function typeDisplayedAs(name: string): BaseType | undefined {
  return typeNamed(name) ?? BASE_TYPES.find((type) => TYPES[type][4] === name);
}

const OF_OID = new Map<number, SqlType>(
  BASE_TYPES.flatMap((type): [number, SqlType][] => [
    [TYPES[type][0], type],
    [TYPES[type][1], `${type}[]`],
  ]),
);

export const UNKNOWN_OID = 705;

/** OID 0 (unspecified) also gives `unknown`, which leaves the type to inference. */
export function typeOfOid(oid: number): SqlType | undefined {
  return oid === 0 || oid === UNKNOWN_OID ? "unknown" : OF_OID.get(oid);
}

export const categoryOf = (type: SqlType): string => typeInfo(type).category;

const STRING_TYPES = new Set<SqlType>(["text", "varchar", "bpchar", "name", "char"]);
export const isText = (type: SqlType): boolean => STRING_TYPES.has(type);

const OIDS = new Set<SqlType>(["oid", "regproc", "regclass", "regtype", "regnamespace", "regrole"]);
export const isOid = (type: SqlType): boolean => OIDS.has(type);

/** The numeric types from narrowest to widest; mixed operands are promoted to the wider type. */
const NUMERIC_TYPES: readonly SqlType[] = ["int2", "int4", "int8", "numeric", "float4", "float8"];
export const isNumber = (type: SqlType): boolean => NUMERIC_TYPES.includes(type);
export const isInteger = (type: SqlType): boolean =>
  type === "int2" || type === "int4" || type === "int8" || isOid(type);

export const widerNumber = (a: SqlType, b: SqlType): SqlType =>
  NUMERIC_TYPES.indexOf(a) >= NUMERIC_TYPES.indexOf(b) ? a : b;
