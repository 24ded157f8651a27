import type { JsonValue } from "../../../base/index.ts";
import { isRefusal, shown } from "../errors.ts";
import type { EntityKind, EntityRecord, GraphInput, Put } from "./graph-input.ts";
import type { ImportRun } from "./import-run.ts";
import { readExamples } from "./stored-types.ts";
import { describeType, ownValue } from "./untyped-values.ts";

/** The properties of one pass that are reported, and that are looked up in the store. */
const PROPERTIES_MAX = 200;
const REMEDY = "correct the file, or convert the values with SET";

/** Warns of values whose type differs from the stored one, because comparisons would miss them. */
export class TypeChanges {
  readonly #run: ImportRun;
  readonly #input: GraphInput;
  readonly #reported = new Set<string>();
  /** The properties that gain a string where an entity had no value, by label or type. */
  readonly #newStrings = new Map<string, Set<string>>();
  #newCount = 0;
  #file = "";

  constructor(run: ImportRun, input: GraphInput) {
    this.#run = run;
    this.#input = input;
  }

  /** Whether the input may have lost types, and does not look up the stored ones itself. */
  get needsStored(): boolean {
    const { isLossless, impliedGroup, readsStoredTypes } = this.#input;
    return !isLossless && !impliedGroup && !readsStoredTypes;
  }

  /** Call with each record as it will be written. */
  add({ file, line, put }: EntityRecord, stored: Put | undefined): void {
    const input = this.#input;
    if (input.isLossless || (stored === undefined && !this.needsStored)) return;
    this.#file = file;
    for (const [key, value] of Object.entries(put.properties ?? {})) {
      const old = ownValue(stored?.properties ?? {}, key);
      if (old === null && typeof value === "string" && this.needsStored) this.#addString(put, key);
      if (areComparable(old, value) || input.isDeclared?.(key)) continue;
      this.#report(
        key,
        `changes from ${describeType(old)} to ${describeType(value)}, first on line ${line}`,
      );
    }
  }

  /** Compares the new strings with the values of other entities. Call after the last record. */
  async finish(kind: EntityKind): Promise<void> {
    for (const [owner, keys] of this.#newStrings) {
      // A lookup that serves only a warning must not stop the import.
      const examples = await readExamples(this.#run, kind, owner, [...keys]).catch((error) => {
        if (!isRefusal(error)) throw error;
      });
      for (const [key, values] of examples ?? []) {
        const types = [...new Set(values.map(describeType))];
        if (!types.includes("string"))
          this.#report(key, `is imported as string, but ${owner} stores ${types.join(", ")}`);
      }
    }
  }

  #addString(put: Put, key: string): void {
    const owner = put.op === "put_edge" ? put.type : put.labels?.[0];
    if (owner === undefined || this.#newCount === PROPERTIES_MAX) return;
    const keys = this.#newStrings.get(owner) ?? new Set();
    if (keys.has(key) || this.#input.isDeclared?.(key)) return;
    this.#newStrings.set(owner, keys.add(key));
    this.#newCount += 1;
  }

  #report(key: string, change: string): void {
    if (this.#reported.has(key) || this.#reported.size === PROPERTIES_MAX) return;
    this.#reported.add(key);
    const remedy = this.needsStored && this.#input.isDeclared ? "--header declares a type" : REMEDY;
    this.#run.warn(`${this.#file}: property ${shown(key)} ${change}; ${remedy}`);
  }
}

/** Integers and floats compare by value, and an empty list suits any other list. */
function areComparable(old: JsonValue, value: JsonValue): boolean {
  if (old === null || value === null) return true;
  if (typeof old !== "object" && typeof old === typeof value) return true;
  const types = [old, value].map((one) => describeType(one).replaceAll("integer", "float"));
  return types[0] === types[1] || (types.includes("list") && [old, value].every(Array.isArray));
}
