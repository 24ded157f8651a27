import sax from "sax";
import { inputError } from "../errors.ts";
import type { EntityKind } from "./graph-input.ts";

export type Attributes = Readonly<Record<string, string | undefined>>;

export interface Key {
  readonly attributes: Attributes;
  fallback?: string;
}

export interface Element {
  readonly kind: EntityKind;
  readonly line: number;
  readonly attributes: Attributes;
  /** A key may occur twice. */
  readonly data: (readonly [key: string, text: string, port: string | undefined])[];
  /** What the file gives by structure or in a drawing, with the preferred name of its property. */
  readonly implied: (readonly [name: string, text: string])[];
}

/** An open `data`, `desc` or `default` element. */
interface Value {
  readonly key: string;
  text: string;
  /** Its content, once that has an element. */
  xml?: string;
  isDrawing?: boolean;
  depth: number;
}

/** The elements in which yEd and yFiles keep the text of a drawing. */
const CAPTION = /^((Node|Edge|Attribute|Method)Label|Label\.Text)$/;

const escaped = (text: string): string =>
  text.replaceAll("&", "&amp;").replaceAll("<", "&lt;").replaceAll('"', "&quot;");

/** yEd and yFiles mark their keys, and keep only the user's own data in `UserTags`. */
const isDrawing = (key: Attributes, firstTag: string): boolean =>
  key["attr.name"] !== "UserTags" &&
  ("yfiles.type" in key || "y:attr.uri" in key || firstTag.startsWith("y:"));

const local = (name: string): string => name.slice(name.indexOf(":") + 1);

/** Turns the parser's events into keys and elements. */
export class Scanner {
  /** By id; and by domain and id, because APOC uses one id for a node's and an edge's key. */
  readonly keys = new Map<string, Key>();
  readonly #parser = sax.parser(true);
  readonly #file: string;
  readonly #warn: (message: string) => void;
  /** A node may contain a graph. */
  readonly #open: Element[] = [];
  #complete: Element[] = [];
  #key: Key | undefined;
  #value: Value | undefined;
  /** The names of the open ports, which may be nested. */
  readonly #ports: string[] = [];
  #caption: { text: string; readonly depth: number } | undefined;
  /** A group of yEd has one drawing for its open state and one for its closed state. */
  #drawings: { readonly depth: number; readonly active: number; current: number } | undefined;
  #hasRoot = false;

  constructor(file: string, warn: (message: string) => void) {
    this.#file = file;
    this.#warn = warn;
    const onText = (text: string) => {
      const value = this.#value;
      if (value === undefined) return;
      if (value.xml === undefined) value.text += text;
      else value.xml += escaped(text);
      if (this.#caption?.depth === value.depth) this.#caption.text += text;
    };
    const parser = this.#parser;
    parser.ontext = onText;
    parser.oncdata = onText;
    parser.onopentag = ({ name, attributes }) => this.#onOpen(name, attributes as Attributes);
    parser.onclosetag = (name) => this.#onClose(name);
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

  #onOpen(tag: string, attributes: Attributes): void {
    const name = local(tag);
    if (!this.#hasRoot && name !== "graphml")
      this.#fail(`the root element is ${name}, not graphml`);
    this.#hasRoot = true;
    if (attributes.edgedefault === "undirected" || attributes.directed === "false")
      this.#warn("each undirected edge is one relationship, from its source to its target");
    if (this.#value !== undefined) this.#onMarkup(this.#value, tag, attributes);
    else if (name === "desc" && this.#open.length > 0)
      this.#value = { key: name, text: "", depth: 0 };
    else if (name === "data" || name === "default") {
      const key = name === "data" ? attributes.key : this.#key?.attributes.id;
      this.#value = { key: key ?? "", text: "", depth: 0 };
    } else if (name === "key") {
      this.#key = { attributes };
      this.keys.set(attributes.id ?? "", this.#key);
    } else if (name === "node" || name === "edge") {
      const kind = name === "node" ? name : "relationship";
      const { sourceport, targetport } = attributes;
      const parent = name === "node" ? this.#open.at(-1)?.attributes.id : undefined;
      const implied = Object.entries({ parent, sourceport, targetport }).filter(
        (one): one is [string, string] => one[1] !== undefined,
      );
      this.#open.push({ kind, line: this.#parser.line + 1, attributes, data: [], implied });
    } else if (name === "hyperedge" || name === "locator") this.#fail(`${name} is not supported`);
    else if (name === "port") this.#ports.push(attributes.name ?? "");
  }

  #onMarkup(value: Value, tag: string, attributes: Attributes): void {
    value.depth += 1;
    value.isDrawing ??= isDrawing(this.keys.get(value.key)?.attributes ?? {}, tag);
    const list = Object.entries(attributes).map(([key, text = ""]) => ` ${key}="${escaped(text)}"`);
    value.xml = `${value.xml ?? escaped(value.text)}<${tag}${list.join("")}>`;
    if (value.isDrawing) this.#onDrawing(local(tag), attributes, value.depth);
  }

  #onDrawing(name: string, attributes: Attributes, depth: number): void {
    const drawings = this.#drawings;
    if (name === "Realizers")
      this.#drawings = { depth, active: Number(attributes.active ?? 0), current: -1 };
    else if (drawings?.depth === depth - 1) drawings.current += 1;
    else if (
      drawings?.current === drawings?.active &&
      (CAPTION.test(name) || (name === "Label" && attributes.Text))
    )
      this.#caption = { text: attributes.Text ?? "", depth };
  }

  #onClose(tag: string): void {
    const name = local(tag);
    const value = this.#value;
    if (value === undefined) {
      if (name === "node" || name === "edge") this.#complete.push(this.#open.pop() as Element);
      else if (name === "port") this.#ports.pop();
      else if (name === "key") {
        const { attributes } = this.#key as Key;
        this.keys.set(`${attributes.for} ${attributes.id}`, { attributes });
      }
    } else if (value.depth > 0) {
      if (this.#caption?.depth === value.depth) {
        const text = this.#caption.text.trim();
        if (text !== "") this.#open.at(-1)?.implied.push(["label", text]);
        this.#caption = undefined;
      }
      value.xml += `</${tag}>`;
      value.depth -= 1;
    } else {
      this.#drawings = undefined;
      this.#value = undefined;
      const owner = this.#open.at(-1);
      const text = value.xml ?? value.text;
      if (value.isDrawing) this.#warn("drawing styles are ignored, except for captions");
      else if (name === "default" && this.#key !== undefined) this.#key.fallback = text;
      else if (owner !== undefined) owner.data.push([value.key, text, this.#ports.at(-1)]);
      else this.#warn("the data of the graph itself is ignored");
    }
  }
}
