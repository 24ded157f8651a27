import {
  componentNames,
  float,
  kindOf,
  PointValue,
  type Temporal,
  temporalComponent,
  type Value,
} from "../../../storage/values/index.ts";
import { TEMPORAL_KINDS } from "../../../storage/values/value.ts";
import { runtimeError } from "../errors.ts";

const TEMPORAL: ReadonlySet<string> = new Set(TEMPORAL_KINDS);

/**
 * Returns a component of a temporal value or point, such as `year`, or undefined for other types.
 * @throws CypherError for an unknown component
 */
export function componentOf(value: Value, name: string): Value | undefined {
  if (value instanceof PointValue) return pointComponent(value, name);
  const kind = kindOf(value);
  if (!TEMPORAL.has(kind)) return undefined;
  const component = temporalComponent(value as Temporal, name);
  if (component !== undefined) return component;
  const known = componentNames(kind as Temporal["kind"]).join(", ");
  const message = `No such field: a ${kind} has ${known}, but no ${name}`;
  throw runtimeError("ArgumentError", "InvalidArgumentValue", message);
}

function pointComponent(point: PointValue, name: string): Value {
  const { geographic, name: crs } = point.system;
  switch (name) {
    case "x":
      return float(point.x);
    case "y":
      return float(point.y);
    case "z":
      return point.z === null ? null : float(point.z);
    case "crs":
      return crs;
    case "srid":
      return point.srid;
  }
  if (geographic && name === "longitude") return float(point.x);
  if (geographic && name === "latitude") return float(point.y);
  if (geographic && name === "height") return point.z === null ? null : float(point.z);
  const message = `No such field: a ${crs} point has no ${name}`;
  throw runtimeError("ArgumentError", "InvalidArgumentValue", message);
}
