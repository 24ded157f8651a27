/** Reads GraphML, with the conventions of APOC and TinkerPop for labels and types. */

import type { JsonValue } from "../../../base/index.ts";
import { setOwn, storedName } from "../../../storage/values/stored.ts";
import { RecordError, shown } from "../errors.ts";
import type { InputFile } from "../input-file.ts";
import { KeySet } from "../key-set.ts";
import type { ImportPlan } from "../options.ts";
import { parseText, type TextType, textTypeNamed, typeName } from "../typed-text.ts";
import {
  DEFAULT_TYPE,
  ENTITY_KINDS,
  type EntityKind,
  type GraphInput,
  type GraphRecord,
  NO_ID,
  type Put,
  toBadRow,
} from "./graph-input.ts";
import { type Attributes, type Element, type Key, Scanner } from "./graphml-scanner.ts";
import type { ImportRun } from "./import-run.ts";

/** Declares a type that GraphML lacks, and that a key named `label` is an ordinary property. */
export const TYPE_ATTRIBUTE = "nornic:type";

/** XML names UTF-16 by a byte-order mark, and other encodings in its declaration. */
export const declaredXmlEncoding = (start: string): string | undefined =>
  ({ "\xff\xfe": "utf-16le", "\xfe\xff": "utf-16be" })[start.slice(0, 2)] ??
  /^<\?xml[^>]*\sencoding\s*=\s*["'](?!utf-?16)([\w-]+)[^\w-]/i.exec(start)?.[1];

export class GraphmlInput implements GraphInput {
  readonly kinds = ENTITY_KINDS;
  readonly size: number;
  readonly #run: ImportRun;
  readonly #file: InputFile;
  /** NetworkX numbers the edges of each pair of nodes from 0, so such ids identify nothing. */
  #hasEdgeIds: boolean | undefined;
  readonly #columns = new Map<string, ImportPlan["columns"][number]>();

  constructor(run: ImportRun, file: InputFile) {
    this.#run = run;
    this.#file = file;
    this.size = file.size;
  }

  *read(kind: EntityKind): Generator<GraphRecord> {
    const file = this.#file.path;
    const edgeIds = this.#hasEdgeIds === undefined ? new KeySet() : undefined;
    const scanner = new Scanner(file, (message) => this.#run.warn(`${file}: ${message}`));
    try {
      for (const element of scanner.elements(this.#file.checkedText())) {
        const { line, attributes, data } = element;
        const isRepeated =
          element.kind === "relationship" &&
          attributes.id &&
          edgeIds?.add(0, attributes.id) === false;
        if (isRepeated) this.#hasEdgeIds = false;
        if (element.kind !== kind) continue;
        try {
          const chars = data.reduce((sum, [, text]) => sum + text.length + 40, 100);
          yield { file, line, chars, put: this.#put(element, scanner.keys) };
        } catch (error) {
          yield toBadRow(file, line, error);
        }
      }
      this.#hasEdgeIds ??= true;
    } finally {
      edgeIds?.close();
    }
  }

  plan(): ImportPlan {
    const { path, encoding } = this.#file;
    const target = "nodes and relationships, joined by the ids of the nodes";
    return {
      file: path,
      dialect: `GraphML, ${encoding}`,
      columns: [...this.#columns.values()],
      target,
    };
  }

  #properties(data: readonly Datum[], implied: Element["implied"]): Record<string, JsonValue> {
    const properties: Record<string, JsonValue> = {};
    const set = ({ name, text, key }: Datum) => {
      const value = propertyValue(name, text, key);
      if (value === null) return;
      const stored = storedName(name);
      if (
        Object.hasOwn(properties, stored) &&
        JSON.stringify(properties[stored]) !== JSON.stringify(value)
      )
        throw new RecordError(`property ${shown(name)} has two values`);
      setOwn(properties, stored, value);
      const type =
        typeName(textTypeNamed(declaredType(key)) ?? "string") + (key["attr.list"] ? "[]" : "");
      this.#columns.set(`${type} ${name}`, { name, type });
    };
    data.forEach(set);
    for (const [stem, text] of implied) {
      let name = stem;
      for (let count = 2; Object.hasOwn(properties, name); count += 1) name = `${stem}${count}`;
      set({ name, text, key: {} });
    }
    return properties;
  }

  #put(element: Element, keys: ReadonlyMap<string, Key>): Put {
    const { kind, attributes, implied } = element;
    const isNode = kind === "node";
    const data = dataOf(element, keys);
    const attribute = isNode ? attributes.labels : attributes.label;
    const marker = labelDatum(data, isNode, attribute);
    const label = marker?.text.trim() ?? attribute;
    const properties = this.#properties(
      data.filter((one) => one !== marker),
      implied,
    );
    const required = (name: string) => {
      const value = attributes[name];
      if (value) return value;
      throw new RecordError(`the ${isNode ? "node" : "edge"} has no attribute ${name}`);
    };
    if (isNode) {
      const labels = splitLabels(label ?? "", required("id"));
      return { op: "put_node", id: required("id"), labels, properties };
    }
    const id = (this.#hasEdgeIds && attributes.id) || NO_ID;
    const [from, to] = [required("source"), required("target")];
    return { op: "put_edge", id, from, to, type: label || DEFAULT_TYPE, properties };
  }
}

interface Datum {
  readonly name: string;
  readonly text: string;
  readonly key: Attributes;
}

const declaredType = (key: Attributes): string =>
  key[TYPE_ATTRIBUTE] ?? key["attr.list"] ?? key["attr.type"] ?? "string";

/** The element's own data, followed by the defaults that apply to it. */
function dataOf({ kind, data }: Element, keys: ReadonlyMap<string, Key>): readonly Datum[] {
  const domain = kind === "node" ? "node" : "edge";
  const all = data.map(([id, text, port]): Datum => {
    const key = (keys.get(`${domain} ${id}`) ?? keys.get(id))?.attributes ?? {};
    const name = key["attr.name"] ?? id;
    return { name: port === undefined ? name : `${port}.${name}`, text, key };
  });
  for (const [id, { attributes: key, fallback }] of keys) {
    if (fallback === undefined || ![domain, "all"].includes(key.for ?? "all")) continue;
    const name = key["attr.name"] ?? id;
    if (!all.some((one) => one.name === name)) all.push({ name, text: fallback, key });
  }
  return all.filter(({ key }) => key["yfiles.type"] === undefined);
}

/**
 * Finds the datum with the labels or the type. APOC repeats its attribute as the first datum, and
 * uses the same key for a property of that name.
 */
function labelDatum(
  data: readonly Datum[],
  isNode: boolean,
  attribute: string | undefined,
): Datum | undefined {
  const isMarker = ({ text, key }: Datum) =>
    key[TYPE_ATTRIBUTE] === undefined &&
    (attribute
      ? text.trim() === attribute.trim()
      : key["attr.list"] === undefined && /^string$/i.test(declaredType(key)));
  const named = (name: string) => data.find((one) => one.name === name && isMarker(one));
  return isNode ? (named("labelV") ?? named("labels")) : (named("labelE") ?? named("label"));
}

/** APOC, whose ids are `n0`, `n1`, …, writes `:A:B` or `A:B`. TinkerPop writes `A::B`. */
function splitLabels(text: string, id: string): string[] {
  const hasNamespace = /^[a-z]+:[^:]/.test(text) && !/^n\d+$/.test(id);
  return text.split(hasNamespace || /^[^:].*::|:\/\//.test(text) ? "::" : ":").filter(Boolean);
}

function propertyValue(name: string, text: string, key: Attributes): JsonValue {
  const declared = declaredType(key);
  const type: TextType | undefined = textTypeNamed(declared);
  try {
    if (type === undefined) throw new RecordError(`the type ${shown(declared)} is unknown`);
    if (key["attr.list"] === undefined) return parseText(text, type, { decimal: "." });
    const items = parseText(text, "json", {});
    if (!Array.isArray(items)) throw new RecordError(`${shown(text)} is not a list`);
    const texts =
      type === "long" || type === "double" ? (text.match(/[^\s[\],"]+/g) ?? []) : items.map(String);
    return texts.map((item) => parseText(item, type, { decimal: "." }));
  } catch (error) {
    if (!(error instanceof RecordError)) throw error;
    throw new RecordError(`property ${shown(name)}: ${error.message}`);
  }
}
