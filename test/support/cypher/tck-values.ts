import {
  EdgeValue,
  Float,
  formatFloat,
  isList,
  isMap,
  NodeValue,
  PathValue,
  type Value,
  type ValueMap,
} from "../../../pkg/storage/values/index.ts";

/**
 * Formats a value in a canonical form of the TCK's notation (`(:A {x: 1})`, `[:T]`,
 * `<(:A)-[:T]->(:B)>`, lists, maps and literals), so that expected and actual values compare as
 * strings.
 */
export function canonical(value: Value, sortLists = false): string {
  if (value === null) return "null";
  if (typeof value === "string") return JSON.stringify(value);
  if (value instanceof Float) return formatFloat(value.value + 0);
  if (typeof value === "number" && !Number.isSafeInteger(value)) return formatFloat(value);
  if (isList(value)) {
    const items = value.map((item) => canonical(item, sortLists));
    return `[${(sortLists ? items.sort() : items).join(", ")}]`;
  }
  if (isMap(value)) return mapText(value, sortLists);
  if (value instanceof NodeValue) {
    const labels = [...value.labels].sort().map((label) => `:${label}`);
    return `(${labels.join("")} ${mapText(value.properties, sortLists)})`;
  }
  if (value instanceof EdgeValue) {
    return `[:${value.type} ${mapText(value.properties, sortLists)}]`;
  }
  if (value instanceof PathValue) return pathText(value);
  return typeof value === "object" ? JSON.stringify(String(value)) : String(value);
}

function mapText(map: ValueMap, sortLists: boolean): string {
  const keys = [...map.keys()].sort();
  return `{${keys.map((key) => `${key}: ${canonical(map.get(key) as Value, sortLists)}`).join(", ")}}`;
}

function pathText({ nodes, edges }: PathValue): string {
  const parts = edges.map((edge, at) => {
    const forward = edge.from === nodes[at]?.id;
    const arrow = forward ? `-${canonical(edge)}->` : `<-${canonical(edge)}-`;
    return arrow + canonical(nodes[at + 1] as NodeValue);
  });
  return `<${canonical(nodes[0] as NodeValue)}${parts.join("")}>`;
}

/** Parses a cell of a scenario's table. */
export function readValue(text: string): Value {
  const reader = new Reader(text);
  const value = reader.value();
  reader.end();
  return value;
}

class Reader {
  readonly text: string;
  #at = 0;
  #ids = 0;

  constructor(text: string) {
    this.text = text;
  }

  end(): void {
    this.#space();
    if (this.#at < this.text.length) throw this.#error();
  }

  value(): Value {
    this.#space();
    const character = this.text.charAt(this.#at);
    if (character === "'") return this.#string();
    if (character === "(") return this.#node();
    if (character === "<") return this.#path();
    if (character === "{") return this.#map();
    if (character === "[")
      return this.text.startsWith("[:", this.#at) ? this.#edge("", "") : this.#list();
    const word = /^[-+\w.]+/.exec(this.text.slice(this.#at))?.[0] ?? "";
    this.#at += word.length;
    return literal(word) ?? (word === "null" ? null : this.#fail());
  }

  #fail(): never {
    throw this.#error();
  }

  #error(): Error {
    return new Error(`Cannot read the expected value ${this.text} at ${this.#at}`);
  }

  #space(): void {
    while (this.text.charAt(this.#at) === " ") this.#at += 1;
  }

  #accept(symbol: string): boolean {
    this.#space();
    if (!this.text.startsWith(symbol, this.#at)) return false;
    this.#at += symbol.length;
    return true;
  }

  #expect(symbol: string): void {
    if (!this.#accept(symbol)) throw this.#error();
  }

  #string(): string {
    let value = "";
    for (this.#at += 1; this.text.charAt(this.#at) !== "'"; this.#at += 1) {
      if (this.text.charAt(this.#at) === "\\") this.#at += 1;
      if (this.#at >= this.text.length) throw this.#error();
      value += this.text.charAt(this.#at);
    }
    this.#at += 1;
    return value;
  }

  #list(): Value {
    this.#expect("[");
    const items: Value[] = [];
    while (!this.#accept("]")) {
      items.push(this.value());
      this.#accept(",");
    }
    return items;
  }

  #name(): string {
    this.#space();
    const name = /^(`[^`]*`|[\p{L}\p{N}_]+)/u.exec(this.text.slice(this.#at))?.[0] ?? this.#fail();
    this.#at += name.length;
    return name.replaceAll("`", "");
  }

  #map(): ValueMap {
    this.#expect("{");
    const map = new Map<string, Value>();
    while (!this.#accept("}")) {
      const key = this.#name();
      this.#expect(":");
      map.set(key, this.value());
      this.#accept(",");
    }
    return map;
  }

  #properties(): ValueMap {
    this.#space();
    return this.text.charAt(this.#at) === "{" ? this.#map() : new Map();
  }

  #node(): NodeValue {
    this.#expect("(");
    const labels: string[] = [];
    while (this.#accept(":")) labels.push(this.#name());
    const properties = this.#properties();
    this.#expect(")");
    this.#ids += 1;
    return new NodeValue(String(this.#ids), labels, properties);
  }

  #edge(from: string, to: string): EdgeValue {
    this.#expect("[");
    this.#expect(":");
    const type = this.#name();
    const properties = this.#properties();
    this.#expect("]");
    return new EdgeValue("", type, from, to, properties);
  }

  #path(): PathValue {
    this.#expect("<");
    const nodes = [this.#node()];
    const edges: EdgeValue[] = [];
    while (!this.#accept(">")) {
      const backwards = this.#accept("<-");
      if (!backwards) this.#expect("-");
      const edge = this.#edge("", "");
      this.#expect(backwards ? "-" : "->");
      const from = nodes.at(-1) as NodeValue;
      const to = this.#node();
      nodes.push(to);
      const [start, end] = backwards ? [to.id, from.id] : [from.id, to.id];
      edges.push(new EdgeValue("", edge.type, start, end, edge.properties));
    }
    return new PathValue(nodes, edges);
  }
}

function literal(word: string): Value | undefined {
  if (word === "true") return true;
  if (word === "false") return false;
  if (/^[-+]?\d+$/.test(word)) {
    const number = Number(word);
    return Number.isSafeInteger(number) ? number + 0 : BigInt(word);
  }
  if (/^[-+]?(Inf|Infinity)$/.test(word)) return word.startsWith("-") ? -Infinity : Infinity;
  if (word === "NaN") return Number.NaN;
  if (!/^[-+]?(\d+\.?\d*|\.\d+)(e[-+]?\d+)?$/i.test(word)) return undefined;
  const number = Number(word);
  return Number.isSafeInteger(number) ? new Float(number) : number;
}
