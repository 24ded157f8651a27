import type { JsonObject, JsonValue } from "../../../base/index.ts";
import { sh } from "../../../base/shell.ts";
import { setOwn } from "../../../storage/values/stored.ts";
import { RecordError, shown } from "../errors.ts";
import {
  describeType,
  exportedText,
  isNumeric,
  ownValue,
  readingsOf,
  readLike,
  typeOf,
  type ValueType,
} from "../import/untyped-values.ts";
import { type TextStyle, type TextType, textTypeNamed, typeName } from "../typed-text.ts";
import { isNumber, NULL_MARKER } from "./numbers.ts";

export interface StoredColumnOptions {
  readonly name: string;
  /** The stored name of the property. */
  readonly key: string;
  /** The label or relationship type. */
  readonly owner: string;
  /** One stored value of each type; at least one. */
  readonly examples: readonly JsonValue[];
  /** The type that the file alone suggests. */
  readonly inferred: TextType;
  /** Whether the file alone suggests that `NULL` and `\N` are null. */
  readonly hasNullMarkers: boolean;
  /** The text of an `id` becomes part of the element id. */
  readonly use: "id" | "key" | "property";
  readonly style: TextStyle;
  /** An option asks for numbers, so a stored value of another type decides nothing. */
  readonly wantsNumbers?: boolean;
  /** Called for each field that becomes a string. */
  readonly onString?: (() => void) | undefined;
}

export interface Field {
  readonly column: StoredColumn;
  readonly text: string;
  /** Undefined unless the stored types give the text exactly one value. */
  readonly value: JsonValue | undefined;
}

const A_FLOAT = 0.5;
/** The types that an error may suggest for a field that the stored type cannot hold. */
const ALTERNATIVES: readonly JsonValue[] = [
  0,
  A_FLOAT,
  { $date: "2000-01-01" },
  { $localdatetime: "2000-01-01T00:00" },
  { $datetime: "2000-01-01T00:00Z" },
];

/** A column without a declared type whose property already has values in the store. */
export class StoredColumn {
  readonly types: readonly ValueType[];
  readonly #options: StoredColumnOptions;
  /** In the order in which they are tried. */
  readonly #numbers: readonly JsonValue[];
  readonly #others: readonly JsonValue[];
  readonly #hasNumericStrings: boolean;

  constructor(options: StoredColumnOptions) {
    const { examples, inferred, use } = options;
    const ofType = (type: ValueType) => examples.filter((one) => typeOf(one) === type);
    const integers = ofType("long").slice(0, 1);
    const floats = ofType("double").slice(0, 1);
    // Numbers compare by value, so a fraction among integers breaks no query.
    const widened = integers.length > 0 && (use === "property" || inferred === "double");
    const fractions = widened ? [A_FLOAT] : floats;
    this.#numbers =
      inferred === "double" ? [...fractions, ...integers] : [...integers, ...fractions];
    const lists = ofType("list").filter((list) => (list as readonly JsonValue[]).length > 0);
    this.#others = examples
      .filter((one) => !isNumeric(typeOf(one)))
      .map((one) => (Array.isArray(one) ? (lists.length === 1 && lists[0]) || [] : one));
    this.#hasNumericStrings = ofType("string").some((one) => !Number.isNaN(Number(one || "?")));
    this.types = [
      ...new Set([...examples, ...(inferred === "double" ? fractions : [])].map(typeOf)),
    ];
    this.#options = options;
  }

  read(text: string): Field {
    const readings = this.#readings(text);
    return { column: this, text, value: readings.length === 1 ? readings[0] : undefined };
  }

  /**
   * Gives a field the type of the value that it replaces, if that type can hold it.
   * @throws RecordError if neither that value nor the others of the property decide the type
   */
  resolve({ text, value }: Field, stored: JsonObject, target: Record<string, JsonValue>): void {
    const { key, style, wantsNumbers, onString } = this.#options;
    let old = ownValue(stored, key);
    if (wantsNumbers && old !== null && !isNumeric(typeOf(old))) old = null;
    if (old === value) {
      if (typeof value === "string") onString?.();
      return;
    }
    let result = value;
    // An export has decimal points. With a decimal comma, 1.234 is another number.
    const mayBeExport = style.decimal !== "," || this.#others.length > 0;
    if (old !== null && mayBeExport && exportedText(old) === text) result = old;
    else if (old !== null && !this.#isMarker(text)) result = readLike(text, old, style) ?? value;
    if (result === undefined) throw new RecordError(this.#problem(text));
    if (typeof result === "string") onString?.();
    if (result === null) delete target[key];
    else setOwn(target, key, result);
  }

  #isMarker(text: string): boolean {
    return this.#options.hasNullMarkers && NULL_MARKER.test(text.trim());
  }

  #readings(text: string): readonly JsonValue[] {
    const { style, use } = this.#options;
    if (this.#isMarker(text) && this.types.includes("string")) return [null, text];
    let readings = readingsOf(text, this.#others, style);
    const number = this.#number(text);
    if (number !== undefined) {
      const isRival = (one: JsonValue) =>
        one !== number && (this.#hasNumericStrings || typeof one !== "string");
      readings = [number, ...readings.filter(isRival)];
    }
    if (use === "id" && readings.includes(null)) return [];
    if (readings.length > 0 || use === "property" || this.#numbers.length === 0) return readings;
    // A key such as A7 cannot be mistaken for a stored number.
    return isNumber(text.trim(), ".") || isNumber(text.trim(), ",") ? [] : [text];
  }

  #number(text: string): JsonValue | undefined {
    const { style, use } = this.#options;
    for (const example of this.#numbers) {
      const value = readLike(text, example, style);
      if (value === undefined) continue;
      // Ids are unique as text, so 1.1 and 1.10 would give two entities the same key.
      if (use !== "id" || [text.trim(), `${text.trim()}.0`].includes(exportedText(value)))
        return value;
    }
    return undefined;
  }

  #problem(text: string): string {
    const { name, owner } = this.#options;
    const field = `column ${shown(name)}: ${shown(text)}`;
    const asString = `${sh`--column ${name}=string`} reads strings`;
    if (this.#isMarker(text) && this.types.includes("string"))
      return `${field} may be null or a string: --null makes it null, and ${asString}`;
    const verdict = this.#readings(text).length > 1 ? "fits several of" : "does not fit";
    const types = this.types.map(typeName).join(", ");
    const order = /date/.test(types) && text.includes("/") ? "--date-order reads such dates, " : "";
    return `${field} ${verdict} the types that ${owner} stores (${types}): ${order}${this.#advice(text)}, and ${asString}`;
  }

  /** Shows the notation of the stored type, and a declaration that suits the field. */
  #advice(text: string): string {
    const { name, examples, style } = this.#options;
    const fits = (one: JsonValue) => readLike(text, one, style) !== undefined;
    const stored =
      examples.find((one) => !["string", "list"].includes(describeType(one))) ??
      (examples[0] as JsonValue);
    const notation = fits(stored) ? "" : `write it like ${shown(exportedText(stored))}; `;
    const suited = Array.isArray(stored)
      ? stored
      : ([stored, ...ALTERNATIVES].find(fits) ?? stored);
    const type = describeType(suited).replace(/^list$/, "string[]");
    const declared = textTypeNamed(type.replace(/\[]$/, "")) ? type : "json";
    return `${notation}--header declares a type, as in ${name}:${declared}`;
  }
}

/** @returns the `retype` of a record with these fields */
export const retypeFields =
  (fields: readonly Field[]) =>
  (given: JsonObject, stored: JsonObject): JsonObject => {
    const properties = { ...given };
    for (const field of fields) field.column.resolve(field, stored, properties);
    return properties;
  };
