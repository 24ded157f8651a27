import {
  integerIfWhole,
  isMap,
  isWithinBox,
  PointValue,
  pointDistance,
  toNumber,
  type ValueMap,
} from "../../../storage/values/index.ts";
import { isNumeric } from "../../../storage/values/numbers.ts";
import { runtimeError } from "../errors.ts";
import { BOOLEAN, FLOAT } from "../types.ts";
import type { FunctionDefinition } from "./definition.ts";

const SYSTEMS: Readonly<Record<string, number>> = {
  cartesian: 7203,
  "cartesian-3d": 9157,
  "wgs-84": 4326,
  "wgs-84-3d": 4979,
};

function invalidArgument(message: string): Error {
  return runtimeError("ArgumentError", "InvalidArgumentValue", message);
}

function pointOf(map: ValueMap): PointValue | null {
  for (const value of map.values()) if (value === null) return null;
  const isGeographic = map.has("longitude") || map.has("latitude");
  const [x, y] = [map.get("x") ?? map.get("longitude"), map.get("y") ?? map.get("latitude")];
  const z = map.get("z") ?? map.get("height");
  if (!isNumeric(x) || !isNumeric(y) || (z !== undefined && !isNumeric(z))) {
    throw invalidArgument(
      "A point takes numbers for x and y, or longitude and latitude, and optionally z",
    );
  }
  const name = map.get("crs");
  const given =
    typeof name === "string" ? SYSTEMS[name.toLowerCase()] : integerIfWhole(map.get("srid"));
  if (name !== undefined && given === undefined) {
    throw invalidArgument(
      `Unknown coordinate system ${String(name)}: use ${Object.keys(SYSTEMS).join(", ")}`,
    );
  }
  const usual = isGeographic ? (z === undefined ? 4326 : 4979) : z === undefined ? 7203 : 9157;
  const srid = given === undefined ? usual : Number(given);
  return new PointValue(srid, toNumber(x), toNumber(y), z === undefined ? null : toNumber(z));
}

const point = (name: string) => ({ name, kinds: ["point"] }) as const;

const distanceBetween = (name: string): FunctionDefinition => ({
  name,
  category: "Spatial",
  description: "The distance between two points, in metres for geographic ones.",
  parameters: [point("from"), point("to")],
  returns: FLOAT,
  call: ([from, to]) => pointDistance(from as PointValue, to as PointValue),
});

export const SPATIAL_FUNCTIONS: readonly FunctionDefinition[] = [
  {
    name: "point",
    category: "Spatial",
    description: "A point from a map of its coordinates.",
    parameters: [{ name: "coordinates", kinds: ["map", "node", "edge"] }],
    returns: { kind: "point" },
    call: ([value = null]) => (isMap(value) ? pointOf(value) : null),
  },
  distanceBetween("point.distance"),
  distanceBetween("distance"),
  {
    name: "point.withinBBox",
    category: "Spatial",
    description: "Whether a point lies in the box between two corners.",
    parameters: [point("point"), point("lowerLeft"), point("upperRight")],
    returns: BOOLEAN,
    call: ([value, low, high]) =>
      isWithinBox(value as PointValue, low as PointValue, high as PointValue),
  },
];
