import type { JsonObject, JsonValue } from "../../base/index.js";
import type { SqlType } from "../types/types.js";
import { typeOfStored, widerType } from "./property-types.js";

/** The inferred schema of a label: the properties seen on its sampled nodes, and their types. */
export class LabelSchema {
  /** The id of the last sampled node; empty to start at the first. */
  lastSampledId = "";
  readonly #types = new Map<string, SqlType | undefined>();

  constructor(readonly label: string) {}

  /** @param properties - a node's properties in stored form */
  addSample(properties: JsonObject): void {
    for (const [key, value] of Object.entries(properties))
      this.widen(key.startsWith("$$") ? key.slice(1) : key, typeOfStored(value as JsonValue));
  }

  widen(property: string, type: SqlType | undefined): void {
    this.#types.set(property, widerType(this.#types.get(property), type));
  }

  has(property: string): boolean {
    return this.#types.has(property);
  }

  /** Sorted by name, so that every replica shows the same column order. */
  get properties(): readonly { readonly name: string; readonly type: SqlType }[] {
    return [...this.#types]
      .sort(([a], [b]) => (a < b ? -1 : 1))
      .map(([name, type]) => ({ name, type: type ?? "text" }));
  }
}
