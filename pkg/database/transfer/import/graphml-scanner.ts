import sax from "sax";
import { inputError } from "../errors.js";
import type { EntityKind } from "./graph-input.js";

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
  readonly data: (readonly [key: string, text: string])[];
  readonly captions: string[];
}

/** The elements in which yEd and yFiles keep the text of a drawing. */
const CAPTION = /^((Node|Edge|Attribute|Method)Label|Label\.Text)$/;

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
  /** The open `data` or `default` element. Its text is undefined if it contains markup. */
  #value: { readonly key: string; text: string | undefined; depth: number } | undefined;
  #caption: { text: string; readonly depth: number } | undefined;
  /** A group of yEd has one drawing for its open state and one for its closed state. */
  #drawings: { readonly depth: number; readonly active: number; current: number } | undefined;
  #hasRoot = false;

  constructor(file: string, warn: (message: string) => void) {
    this.#file = file;
    this.#warn = warn;
    const onText = (text: string) => {
      if (this.#value?.text !== undefined) this.#value.text += text;
      else if (this.#caption && this.#caption.depth === this.#value?.depth)
        this.#caption.text += text;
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
      this.#onMarkup(name, attributes, this.#value.depth);
    } else if (name === "desc" && this.#open.length > 0)
      this.#value = { key: name, text: "", depth: 0 };
    else if (name === "data" || name === "default")
      this.#value = { key: attributes.key ?? "", text: "", depth: 0 };
    else if (name === "key") {
      this.#key = { attributes };
      this.keys.set(attributes.id ?? "", this.#key);
    } else if (name === "node" || name === "edge") {
      const kind = name === "node" ? name : "relationship";
      if (this.#open.length > 0) this.#warn("nested graphs are flattened");
      this.#open.push({ kind, line: this.#parser.line + 1, attributes, data: [], captions: [] });
    } else if (name === "hyperedge" || name === "locator") this.#fail(`${name} is not supported`);
    else if (name === "port") this.#warn("ports are ignored");
  }

  #onMarkup(name: string, attributes: Attributes, depth: number): void {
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

  #onClose(name: string): void {
    const value = this.#value;
    if (value === undefined) {
      if (name === "node" || name === "edge") this.#complete.push(this.#open.pop() as Element);
      else if (name === "key") {
        const { attributes } = this.#key as Key;
        this.keys.set(`${attributes.for} ${attributes.id}`, { attributes });
      }
    } else if (value.depth > 0) {
      if (this.#caption?.depth === value.depth) {
        const text = this.#caption.text.trim();
        if (text !== "") this.#open.at(-1)?.captions.push(text);
        this.#caption = undefined;
      }
      value.depth -= 1;
    } else {
      this.#drawings = undefined;
      this.#value = undefined;
      const owner = this.#open.at(-1);
      if (value.text === undefined)
        this.#warn("data with XML markup, such as drawing styles, is ignored, except for captions");
      else if (name === "default" && this.#key !== undefined) this.#key.fallback = value.text;
      else if (owner !== undefined) owner.data.push([value.key, value.text]);
      else this.#warn("the data of the graph itself is ignored");
    }
  }
}
