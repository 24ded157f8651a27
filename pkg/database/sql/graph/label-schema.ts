import type { JsonObject, JsonValue } from "../../../base/index.js";
import type { SqlType } from "../types/types.js";
import { typeOfStored, widerType } from "./property-types.js";

/** A view has at most 2,000 columns. The rest is kept for properties that statements name. */
const SAMPLED_PROPERTIES_MAX = 1_600;

/** The stored names of one node's properties. A type is null if the value does not determine it. */
export type PropertyTypes = readonly (readonly [key: string, type: SqlType | null])[];

export function propertyTypesOf(properties: JsonObject): PropertyTypes {
  return Object.entries(properties).map(([key, value]) => [
    key,
    typeOfStored(value as JsonValue) ?? null,
  ]);
}

/** The properties and types that a sample of a label's nodes has. */
export class LabelSchema {
  /**
   * The id of the last sampled node, after which sampling resumes; empty to start at the first
   * node.
   */
  lastSampledId = "";
  readonly #types = new Map<string, SqlType | undefined>();

  constructor(readonly label: string) {}

  /**
   * Adds one node to the sample, widening the property types as needed.
   * @param isNamed - a statement has named these properties, so they count even beyond the limit
   */
  addSample(types: PropertyTypes, isNamed = false): void {
    for (const [key, type] of types) {
      const name = key.startsWith("$$") ? key.slice(1) : key;
      if (isNamed || this.#types.size < SAMPLED_PROPERTIES_MAX || this.has(name))
        this.widen(name, type ?? undefined);
    }
  }

  widen(property: string, type: SqlType | undefined): void {
    this.#types.set(property, widerType(this.#types.get(property), type));
  }

  has(property: string): boolean {
    return this.#types.has(property);
  }

  /** The sampled properties, sorted by name so that every replica shows the same column order. */
  get properties(): readonly { readonly name: string; readonly type: SqlType }[] {
    return [...this.#types]
      .sort(([a], [b]) => (a < b ? -1 : 1))
      .map(([name, type]) => ({ name, type: type ?? "text" }));
  }
}
