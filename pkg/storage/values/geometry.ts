import { ValueError } from "./error.ts";
import { Float, float, toNumber } from "./numbers.ts";
import { PointValue, REFERENCE_SYSTEMS } from "./point.ts";
import { isMap, typeName, type Value, type ValueMap } from "./value.ts";

/**
 * The Cartesian and geographic name of each coordinate. Geographic ones are in degrees and metres.
 */
const COORDINATES = [
  ["x", "longitude"],
  ["y", "latitude"],
  ["z", "height"],
] as const;

/**
 * Implements `point({…})`. Takes `x` and `y`, or `longitude` and `latitude`, and optionally `z` or
 * `height`. `crs` or `srid` selects the reference system; by default the field names do. Returns
 * null for null.
 * @throws ValueError
 */
export function constructPoint(fields: Value): PointValue | null {
  if (fields === null) return null;
  if (!isMap(fields)) throw new ValueError("TYPE", `point() takes a map, not ${typeName(fields)}`);
  for (const [name, item] of fields) {
    if (item === null) return null;
    if (!["crs", "srid", ...COORDINATES.flat()].includes(name))
      throw new ValueError("ARGUMENT", `point has no field '${name}'`);
  }
  const [x, y, z] = COORDINATES.map(([plain, degrees]) => coordinate(fields, plain, degrees));
  if (x === undefined || y === undefined)
    throw new ValueError("ARGUMENT", "point needs x and y, or longitude and latitude");
  const named = fields.has("longitude") || fields.has("latitude");
  return new PointValue(sridOf(fields, named, z === undefined ? 2 : 3), x, y, z ?? null);
}

function coordinate(fields: ValueMap, plain: string, degrees: string): number | undefined {
  const value = fields.get(plain) ?? fields.get(degrees);
  if (value === undefined) return undefined;
  if (typeof value === "number" || typeof value === "bigint" || value instanceof Float)
    return toNumber(value);
  throw new ValueError("TYPE", `${fields.has(plain) ? plain : degrees} must be a number`);
}

function sridOf(fields: ValueMap, byDegrees: boolean, dimensions: 2 | 3): number {
  const crs = fields.get("crs");
  const srid = fields.get("srid");
  for (const [known, system] of REFERENCE_SYSTEMS) {
    if (crs !== undefined) {
      if (typeof crs === "string" && system.name === crs.toLowerCase()) return known;
    } else if (srid !== undefined) {
      if (srid === known) return known;
    } else if (system.dimensions === dimensions && system.geographic === byDegrees) return known;
  }
  const names = [...REFERENCE_SYSTEMS].map(([known, { name }]) => `${name} (${known})`);
  throw new ValueError("ARGUMENT", `unknown reference system; use ${names.join(", ")}`);
}

const EARTH_RADIUS_METRES = 6_378_140;
const radians = (degrees: number) => (degrees * Math.PI) / 180;

/**
 * The distance in coordinate units, or in metres for geographic points. Null if the reference
 * systems differ.
 */
export function pointDistance(a: Value, b: Value): Value {
  if (!(a instanceof PointValue) || !(b instanceof PointValue) || a.srid !== b.srid) return null;
  const up = (a.z ?? 0) - (b.z ?? 0);
  if (!a.system.geographic) return float(Math.hypot(a.x - b.x, a.y - b.y, up));
  const half = (degrees: number) => Math.sin(radians(degrees) / 2) ** 2;
  const haversine =
    half(a.y - b.y) + Math.cos(radians(a.y)) * Math.cos(radians(b.y)) * half(a.x - b.x);
  const angle = 2 * Math.asin(Math.min(1, Math.sqrt(haversine)));
  const radius = EARTH_RADIUS_METRES + ((a.z ?? 0) + (b.z ?? 0)) / 2;
  return float(Math.hypot(angle * radius, up));
}

/** Whether a point lies in a box, its edges included; a geographic box may cross longitude 180. */
export function isWithinBox(point: Value, lower: Value, upper: Value): boolean | null {
  if (!(point instanceof PointValue) || !(lower instanceof PointValue)) return null;
  if (!(upper instanceof PointValue) || point.srid !== lower.srid || point.srid !== upper.srid)
    return null;
  const between = (value: number, from: number, to: number) => from <= value && value <= to;
  const crosses = point.system.geographic && lower.x > upper.x;
  const inWidth = crosses
    ? point.x >= lower.x || point.x <= upper.x
    : between(point.x, lower.x, upper.x);
  return (
    inWidth &&
    between(point.y, lower.y, upper.y) &&
    between(point.z ?? 0, lower.z ?? 0, upper.z ?? 0)
  );
}
