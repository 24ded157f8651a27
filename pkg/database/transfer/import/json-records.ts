/** Splits a JSON file into records, and recognizes the documents that hold none. */
import type { JsonObject } from "../../../base/index.ts";
import { sh } from "../../../base/shell.ts";
import { StringBuilder } from "../../../base/string-builder.ts";
import { incompleteError, inputError, RecordError } from "../errors.ts";
import type { InputFile } from "../input-file.ts";
import { TRANSFER_LIMITS } from "../limits.ts";
import { isMap, withTypedNumbers } from "./apoc-values.ts";

export interface RecordText {
  readonly line: number;
  readonly text: string;
  readonly isInArray: boolean;
}

/** `jq --seq` writes the record separator. */
const SEPARATORS = " \t\r\n,\x1e";

/** Finds the values of top-level arrays, and those outside any, with or without indentation. */
class RecordSplitter {
  line = 1;
  isInArray = false;
  /** The record that has begun. */
  open: { readonly line: number; readonly text: StringBuilder } | undefined;
  #depth = 0;
  #isInString = false;
  #isEscaped = false;
  /** The last record had a line of its own, so a malformed one ends with its line too. */
  #isByLine = false;

  *push(chunk: string): Generator<RecordText> {
    let start = 0;
    for (let at = 0; at < chunk.length; at += 1) {
      const char = chunk[at] as string;
      if (this.open === undefined && this.#begins(char)) start = at;
      if (this.open !== undefined && this.#ends(char)) {
        const isLast = this.#depth === 0 && "}]".includes(char);
        yield this.take(chunk.slice(start, isLast ? at + 1 : at));
      }
      if (char === "\n") this.line += 1;
    }
    this.open?.text.add(chunk.slice(start));
  }

  take(last = ""): RecordText {
    const { line, text: start } = this.open as NonNullable<typeof this.open>;
    const record = { line, text: start.build() + last, isInArray: this.isInArray };
    this.#isByLine = !this.isInArray && line === this.line && record.text !== "{}";
    this.isInArray &&= this.#depth >= 0;
    this.open = undefined;
    return record;
  }

  #begins(char: string): boolean {
    if (char === (this.isInArray ? "]" : "[")) this.isInArray = !this.isInArray;
    else if (!SEPARATORS.includes(char)) {
      this.open = { line: this.line, text: new StringBuilder() };
      [this.#depth, this.#isInString, this.#isEscaped] = [0, false, false];
    }
    return this.open !== undefined;
  }

  #ends(char: string): boolean {
    if (char === "\n")
      return this.#depth === 0 || (!this.isInArray && (this.#isInString || this.#isByLine));
    if (this.#isEscaped) this.#isEscaped = false;
    else if (char === '"') this.#isInString = !this.#isInString;
    else if (this.#isInString) this.#isEscaped = char === "\\";
    else if (char === "{" || char === "[") this.#depth += 1;
    else if (char === "}" || char === "]") return --this.#depth <= 0;
    else return char === "," && this.#depth === 0 && this.isInArray;
    return false;
  }
}

/** @throws TransferError if a record is too long, or an array is not closed */
export function* splitRecords(file: InputFile, allowsIncomplete = false): Generator<RecordText> {
  const splitter = new RecordSplitter();
  const { recordCharsMax } = TRANSFER_LIMITS;
  for (const chunk of file.checkedText()) {
    yield* splitter.push(chunk);
    if (splitter.open && splitter.open.text.length > recordCharsMax)
      throw inputError(
        file.path,
        `the JSON value on line ${splitter.open.line} has more than ${recordCharsMax} characters`,
        `close it, or write an array of records instead of one document: ${AS_RECORDS}`,
      );
  }
  if (splitter.isInArray && !allowsIncomplete)
    throw incompleteError(file.path, "it is truncated: its array is not closed");
  if (splitter.open && !splitter.isInArray) yield splitter.take();
}

const STRING_OR_NON_FINITE = /"[^"\\]*(?:\\.[^"\\]*)*"|NaN|-?Infinity/g;

/** Python writes `NaN` for a missing value, and `Infinity`. */
const withFiniteNumbers = (text: string): string =>
  /NaN|Infinity/.test(text)
    ? text.replace(STRING_OR_NON_FINITE, (token) => {
        if (token.startsWith('"')) return token;
        return token === "NaN" ? "null" : `{"$float":"${token}"}`;
      })
    : text;

/** @throws RecordError */
export function parseObject(text: string): JsonObject {
  let parsed: unknown;
  try {
    parsed = JSON.parse(text);
  } catch (error) {
    throw new RecordError(`it is not JSON: ${(error as Error).message.slice(0, 100)}`);
  }
  if (isMap(parsed)) return parsed;
  throw new RecordError("it is not a JSON object");
}

/** @throws RecordError */
export const parseRecord = (text: string): JsonObject =>
  parseObject(withFiniteNumbers(withTypedNumbers(text)));

/** The names of a valid record in their written order. An object would list `2020` before `name`. */
export function fieldNames(text: string): readonly string[] {
  const prefixed = text.replace(STRING_OR_NON_FINITE, (token) => token.replace(/^"/, '"_'));
  return Object.keys(parseRecord(prefixed)).map((name) => name.slice(1));
}

const AS_RECORDS = 'with pandas, to_json(FILE, orient="records")';

/**
 * Examines the first two values of the file.
 * @returns its first record; undefined if there is none, or it is malformed
 * @throws TransferError if the file is a document in another layout than records
 */
export function firstRecord(file: InputFile): JsonObject | undefined {
  const [first, second] = splitRecords(file, true);
  if (first === undefined) return undefined;
  const refuse = ([layout, hint]: Layout) =>
    inputError(file.path, `it holds ${layout}, not one JSON object for each record`, hint);
  if (first.isInArray && !first.text.startsWith("{"))
    throw refuse(['values without names, as for pandas\' orient "values"', WRITE_RECORDS]);
  let record: JsonObject;
  try {
    record = parseObject(withFiniteNumbers(first.text));
  } catch (error) {
    if (error instanceof RecordError) return undefined;
    throw error;
  }
  const layout = first.isInArray || second ? undefined : layoutOf(record, file.path);
  if (layout !== undefined) throw refuse(layout);
  return record;
}

type Layout = readonly [name: string, remedy: string];

const WRITE_RECORDS = `write records: ${AS_RECORDS}`;
const IF_ONE = "; if it is one record, enclose it in [ ]";

function layoutOf(document: JsonObject, path: string): Layout | undefined {
  const entries = Object.entries(document);
  const isList = (name: string) => Array.isArray(document[name]);
  const extract = (name: string) =>
    sh`jq ${/^[a-z]\w*$/i.test(name) ? `.${name}` : `.[${JSON.stringify(name)}]`} ${path}`;
  const edges = ["links", "edges"].find(isList);
  if (isList("nodes") && edges)
    return [
      "a node-link graph",
      `pass the output of ${extract("nodes")} to --nodes, and that of ${extract(edges)} to --relationships`,
    ];
  if (document.nodes && (document.rels || entries.length === 1))
    return ["APOC's graph as one JSON document", "export it with jsonFormat JSON_LINES"];
  if (isList("columns") && isList("data")) return ['pandas\' orient "split"', WRITE_RECORDS];
  if (isMap(document.schema) && isList("data"))
    return ['pandas\' orient "table"', `${WRITE_RECORDS}, or ${extract("data")}`];
  if (isList("adjacency") || isMap(document.elements))
    return ["an adjacency or Cytoscape graph", "write GraphML, as with networkx.write_graphml"];
  if (entries.length === 0) return undefined;
  if (entries.every(([key]) => /^\d+$/.test(key)))
    return ['pandas\' orient "index"', WRITE_RECORDS];
  if (entries.every(([, value]) => isMap(value)))
    return ['nested objects, as for pandas\' orient "columns" or "index"', WRITE_RECORDS + IF_ONE];
  const [list] = entries.find(([, value]) => Array.isArray(value) && isMap(value[0])) ?? [];
  if (list !== undefined)
    return ["a document with a list of records", `import the output of ${extract(list)}${IF_ONE}`];
  return entries.every(([key]) => isList(key))
    ? ["one list for each column", WRITE_RECORDS + IF_ONE]
    : undefined;
}
