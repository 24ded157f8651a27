/** Reads GraphML, with the conventions of APOC and TinkerPop for labels and types. */
import sax from "sax";
import type { JsonValue } from "../../base/index.js";
import { setOwn, storedName } from "../../values/stored.js";
import { inputError, RecordError, shown } from "../errors.js";
import type { InputFile } from "../input-file.js";
import { KeySet } from "../key-set.js";
import { parseText, type TextType, textTypeNamed } from "../typed-text.js";
import {
  ENTITY_KINDS,
  type EntityKind,
  type GraphInput,
  type GraphRecord,
  NO_ID,
  type Put,
  toBadRow,
} from "./graph-input.js";
import type { ImportRun } from "./import-run.js";

/** Declares a type that GraphML lacks, and that a key named `label` is an ordinary property. */
export const TYPE_ATTRIBUTE = "nornic:type";
const DEFAULT_TYPE = "RELATED";

type Attributes = Readonly<Record<string, string | undefined>>;

interface Key {
  readonly attributes: Attributes;
  fallback?: string;
}

interface Element {
  readonly kind: EntityKind;
  readonly line: number;
  readonly attributes: Attributes;
  /** Texts by the id of their key. */
  readonly data: Map<string, string>;
}

export const declaredXmlEncoding = (start: string): string | undefined =>
  /^<\?xml[^>]*\sencoding\s*=\s*["'](?!utf-?16)([\w-]+)/i.exec(start)?.[1];

export class GraphmlInput implements GraphInput {
  readonly kinds = ENTITY_KINDS;
  readonly size: number;
  readonly #run: ImportRun;
  readonly #file: InputFile;
  /** NetworkX numbers the edges of each pair of nodes from 0, so such ids identify nothing. */
  #hasEdgeIds: boolean | undefined;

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
          const chars = [...data].reduce((sum, [, text]) => sum + text.length + 40, 100);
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

  #put({ kind, attributes, data }: Element, keys: ReadonlyMap<string, Key>): Put {
    const isNode = kind === "node";
    const properties: Record<string, JsonValue> = {};
    let label = isNode ? attributes.labels : attributes.label;
    for (const [id, { attributes: key, fallback }] of keys)
      if (
        fallback !== undefined &&
        !data.has(id) &&
        [isNode ? "node" : "edge", "all"].includes(key.for ?? "all")
      )
        data.set(id, fallback);
    for (const [id, text] of data) {
      const key = (keys.get(`${isNode ? "node" : "edge"} ${id}`) ?? keys.get(id))?.attributes ?? {};
      const name = key["attr.name"] ?? id;
      const isLabel = (isNode ? /^(labels|labelV)$/ : /^(label|labelE)$/).test(name);
      if (isLabel && key[TYPE_ATTRIBUTE] === undefined) label = text.trim();
      else {
        const value = propertyValue(name, text, key);
        if (value !== null) setOwn(properties, storedName(name), value);
      }
    }
    const required = (name: string) => {
      const value = attributes[name];
      if (value) return value;
      throw new RecordError(`the ${isNode ? "node" : "edge"} has no attribute ${name}`);
    };
    if (isNode) {
      const labels = label?.split(label.startsWith(":") ? ":" : "::").filter(Boolean) ?? [];
      return { op: "put_node", id: required("id"), labels, properties };
    }
    const id = (this.#hasEdgeIds && attributes.id) || NO_ID;
    const [from, to] = [required("source"), required("target")];
    return { op: "put_edge", id, from, to, type: label || DEFAULT_TYPE, properties };
  }
}

function propertyValue(name: string, text: string, key: Attributes): JsonValue {
  const declared = key[TYPE_ATTRIBUTE] ?? key["attr.list"] ?? key["attr.type"] ?? "string";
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

/** Turns the parser's events into keys and elements. */
class Scanner {
  /** By id; and by domain and id, because APOC uses one id for a node's and an edge's key. */
  readonly keys = new Map<string, Key>();
  readonly #parser = sax.parser(true);
  readonly #file: string;
  readonly #warn: (message: string) => void;
  /** A node may contain a graph. */
  readonly #open: Element[] = [];
  #complete: Element[] = [];
  #key: Key | undefined;
  /** The open `data` or `default` element. Its text is undefined if it contains markup. */
  #value: { readonly key: string; text: string | undefined; depth: number } | undefined;
  #hasRoot = false;

  constructor(file: string, warn: (message: string) => void) {
    this.#file = file;
    this.#warn = warn;
    const onText = (text: string) => {
      if (this.#value?.text !== undefined) this.#value.text += text;
    };
    const local = (name: string) => name.slice(name.indexOf(":") + 1);
    const parser = this.#parser;
    parser.ontext = onText;
    parser.oncdata = onText;
    parser.onopentag = ({ name, attributes }) =>
      this.#onOpen(local(name), attributes as Attributes);
    parser.onclosetag = (name) => this.#onClose(local(name));
    parser.onerror = ({ message }) =>
      this.#fail(`it is not well-formed XML: ${message.split("\n")[0]}`);
  }

  *elements(chunks: Iterable<string>): Generator<Element> {
    let endsInReturn = false;
    for (const chunk of chunks) {
      // XML reads every line ending as a line feed, which the parser leaves to its caller.
      this.#parser.write((endsInReturn ? chunk.replace(/^\n/, "") : chunk).replace(/\r\n?/g, "\n"));
      endsInReturn = chunk.endsWith("\r");
      const complete = this.#complete;
      this.#complete = [];
      yield* complete;
    }
    if (!this.#hasRoot) this.#fail("it has no graphml element");
    this.#parser.close();
  }

  #fail(message: string): never {
    throw inputError(this.#file, `line ${this.#parser.line + 1}: ${message}`, "correct the file");
  }

  #onOpen(name: string, attributes: Attributes): void {
    if (!this.#hasRoot && name !== "graphml")
      this.#fail(`the root element is ${name}, not graphml`);
    this.#hasRoot = true;
    if (attributes.edgedefault === "undirected" || attributes.directed === "false")
      this.#warn("each undirected edge is one relationship, from its source to its target");
    if (this.#value !== undefined) {
      this.#value.depth += 1;
      this.#value.text = undefined;
    } else if (name === "data" || name === "default")
      this.#value = { key: attributes.key ?? "", text: "", depth: 0 };
    else if (name === "key") {
      this.#key = { attributes };
      this.keys.set(attributes.id ?? "", this.#key);
    } else if (name === "node" || name === "edge") {
      const kind = name === "node" ? name : "relationship";
      if (this.#open.length > 0) this.#warn("nested graphs are flattened");
      this.#open.push({ kind, line: this.#parser.line + 1, attributes, data: new Map() });
    } else if (name === "hyperedge" || name === "locator") this.#fail(`${name} is not supported`);
    else if (name === "port") this.#warn("ports are ignored");
  }

  #onClose(name: string): void {
    const value = this.#value;
    if (value === undefined) {
      if (name === "node" || name === "edge") this.#complete.push(this.#open.pop() as Element);
      else if (name === "key") {
        const { attributes } = this.#key as Key;
        this.keys.set(`${attributes.for} ${attributes.id}`, { attributes });
      }
    } else if (value.depth > 0) value.depth -= 1;
    else {
      this.#value = undefined;
      const owner = this.#open.at(-1);
      if (value.text === undefined)
        this.#warn("data with XML markup, such as drawing styles, is ignored");
      else if (name === "default" && this.#key !== undefined) this.#key.fallback = value.text;
      else if (owner !== undefined) owner.data.set(value.key, value.text);
      else this.#warn("the data of the graph itself is ignored");
    }
  }
}
