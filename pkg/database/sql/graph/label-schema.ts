import type { JsonObject, JsonValue, Position } from "../../../base/index.ts";
import type { SqlType } from "../types/types.ts";
import { typeOfStored, widerType } from "./property-types.ts";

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

const nameOf = (key: string): string => (key.startsWith("$$") ? key.slice(1) : key);

/** The properties and types that were found in a label's nodes. */
export class LabelSchema {
  readonly label: string;
  /**
   * The id of the last sampled node, after which sampling resumes; empty to start at the first
   * node.
   */
  lastSampledId = "";
  /** No property is missing for the snapshots in this range of the log. */
  complete: { readonly from: number; readonly to: Position } | undefined;
  /** A property was left out, because a view cannot have so many columns. */
  isTruncated = false;
  readonly #types = new Map<string, SqlType | undefined>();

  readonly #onChange: () => void;

  /** @param onChange - called when a property is added or its type is widened */
  constructor(label: string, onChange: () => void) {
    this.label = label;
    this.#onChange = onChange;
  }

  /**
   * Adds one node to the sample, widening the property types as needed.
   * @param isNamed - a statement has named these properties, so they count even beyond the limit
   */
  addSample(types: PropertyTypes, isNamed = false): void {
    for (const [key, type] of types) {
      const name = nameOf(key);
      if (isNamed || this.#types.size < SAMPLED_PROPERTIES_MAX || this.has(name))
        this.widen(name, type ?? undefined);
      else this.isTruncated = true;
    }
  }

  /** Whether `addSample` would change nothing. */
  covers(types: PropertyTypes): boolean {
    return types.every(([key, type]) => {
      const known = this.#types.get(nameOf(key));
      return known === undefined
        ? type === null && this.has(nameOf(key))
        : widerType(known, type ?? undefined) === known;
    });
  }

  isCompleteAt(index: number): boolean {
    const { complete } = this;
    return complete !== undefined && complete.from <= index && index <= complete.to.index;
  }

  widen(property: string, type: SqlType | undefined): void {
    const known = this.#types.get(property);
    const wider = widerType(known, type);
    if (wider === known && this.has(property)) return;
    this.#types.set(property, wider);
    this.#onChange();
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
