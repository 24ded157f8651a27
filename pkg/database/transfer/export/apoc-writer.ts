import type { JsonObject, JsonValue } from "../../../base/index.ts";
import type { PointValue } from "../../../storage/values/index.ts";
import { fromStored, plainName } from "../../../storage/values/stored.ts";
import { withSeconds } from "../../../storage/values/temporal/instants.ts";
import { type GraphData, type Output, tagOf } from "./graph-data.ts";

/** JSON without type tags. Numbers keep their type and digits; temporal values become strings. */
export function plainJson(value: JsonValue): string {
  if (typeof value === "number" && !Number.isSafeInteger(value) && Number.isInteger(value))
    return value.toExponential();
  if (typeof value !== "object" || value === null) return JSON.stringify(value);
  if (Array.isArray(value)) return `[${value.map(plainJson).join(",")}]`;
  const [tag, content = null] = tagOf(value as JsonObject) ?? [];
  if (tag === undefined) {
    const members = Object.entries(value).map(
      ([key, item]) => `${JSON.stringify(plainName(key))}:${plainJson(item)}`,
    );
    return `{${members.join(",")}}`;
  }
  if (tag === "$int") return String(content);
  if (tag === "$float" && /^-?\d+$/.test(String(content))) return `${content}.0`;
  if (tag.endsWith("time")) return plainJson(withSeconds(String(content)));
  if (tag !== "$point") return plainJson(content);
  const { x, y, z, system } = fromStored(value) as PointValue;
  const fields = system.geographic ? { latitude: y, longitude: x, height: z } : { x, y, z };
  return JSON.stringify({ crs: system.name, ...fields });
}

export function* writeApoc(data: GraphData): Output {
  for (const { properties, ...rest } of data.entities()) {
    const members = Object.entries(properties).map(
      ([key, item]) => `${JSON.stringify(plainName(key))}:${plainJson(item)}`,
    );
    yield `${JSON.stringify(rest).slice(0, -1)},"properties":{${members.join(",")}}}\n`;
  }
}
