import type { JsonObject, JsonValue } from "../../../base/index.ts";
import { unsupported } from "../errors.ts";
import type { SqlFunction } from "../functions/function.ts";
import { hasNul } from "../tables/row-codec.ts";
import type { SqlType } from "../types/types.ts";
import { INDEX_KEY_FUNCTIONS } from "./index-keys.ts";
import {
  ColumnTooNarrow,
  cellOfStored,
  readableMap,
  typeOfStored,
  widerType,
} from "./property-types.ts";

/** The last row's JSON is cached, so it is parsed once for all columns. */
export function propertyFunctions(): Readonly<Record<string, SqlFunction>> {
  return {
    ...INDEX_KEY_FUNCTIONS,
    properties: (text: string) => readableMap(parsed(text)),
    property: (text: string, name: string, type: string, label: string) => {
      const properties = parsed(text);
      const key = name.startsWith("$") ? `$${name}` : name;
      const stored = Object.hasOwn(properties, key) ? (properties[key] as JsonValue) : null;
      const cell = cellOfStored(stored, type as SqlType);
      if (typeof cell === "string" && type !== "jsonb" && hasNul(cell, type as SqlType))
        throw unsupported(
          `NUL in the property ${name} of ${label}`,
          undefined,
          "remove it with openCypher, or read nodes.properties, which escapes it",
        );
      if (cell !== undefined) return cell;
      const own = typeOfStored(stored);
      // If the column's type should already fit this value, the value is outside the range of its
      // SQL type, as with a date in a distant year. Only a `text` column can then hold it.
      const isWider = own !== undefined && widerType(type as SqlType, own) !== type;
      throw new ColumnTooNarrow(label, name, isWider ? own : "text");
    },
  };
}

/** Shared by the connections of a thread, so that each idle one does not keep a large record. */
let last: { readonly text: string; readonly properties: JsonObject } = { text: "", properties: {} };

function parsed(text: string): JsonObject {
  if (text !== last.text) last = { text, properties: JSON.parse(text) as JsonObject };
  return last.properties;
}
