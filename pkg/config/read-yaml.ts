import { isAlias, isMap, isScalar, isSeq, LineCounter, type Node, parseDocument } from "yaml";
import { messageOf } from "../base/message-of.ts";

/** Maximum file length in characters, about 100 times a real configuration. */
export const FILE_CHARACTERS_MAX = 262_144;
const DEPTH_MAX = 8;
const PROBLEMS_MAX = 50;

/** An unparsed value from the file, with its location. */
export interface FileValue {
  /** Dotted key path. */
  readonly path: string;
  readonly text: string;
  readonly line: number;
}

export interface FileContents {
  readonly values: readonly FileValue[];
  readonly faults: readonly { readonly path: string; readonly sentence: string }[];
}

/** Editors substitute typographic quotes for plain ones, and YAML would keep them in the value. */
const TYPOGRAPHIC_QUOTE = /^[\u2018-\u201f\u00ab\u2039]/;

/**
 * Flattens a YAML document from its syntax tree without building objects, so aliases and keys such
 * as `__proto__` are harmless. Never throws.
 * @param isSection - whether a path only groups settings; an empty section is allowed
 */
export function readYaml(text: string, isSection: (path: string) => boolean): FileContents {
  if (text.length > FILE_CHARACTERS_MAX) {
    const sentence = `the file has ${text.length} characters; the limit is ${FILE_CHARACTERS_MAX}`;
    return { values: [], faults: [{ path: "file", sentence }] };
  }
  try {
    return readDocument(text, isSection);
  } catch (error) {
    const sentence = `not YAML: ${messageOf(error)}`;
    return { values: [], faults: [{ path: "file", sentence }] };
  }
}

function readDocument(text: string, isSection: (path: string) => boolean): FileContents {
  const lines = new LineCounter();
  const document = parseDocument(text, { lineCounter: lines, prettyErrors: false });
  const values: FileValue[] = [];
  const faults: { path: string; sentence: string }[] = [];
  for (const error of document.errors.slice(0, PROBLEMS_MAX)) {
    const { line } = lines.linePos(error.pos[0]);
    faults.push({ path: `line ${line}`, sentence: `not YAML: ${error.message}` });
  }
  const space = text.indexOf("\u00a0");
  if (faults.length > 0 && space >= 0) {
    const { line } = lines.linePos(space);
    const sentence =
      "has a non-breaking space (U+00A0), common in pasted text; replace it with an ordinary space";
    faults.unshift({ path: `line ${line}`, sentence });
  }
  if (faults.length > 0) return { values, faults };

  const fault = (path: string, sentence: string) => {
    if (faults.length < PROBLEMS_MAX) faults.push({ path: path || "file", sentence });
  };
  const lineOf = (node: Node) => lines.linePos(node.range?.[0] ?? 0).line;
  const scalarText = (node: unknown) =>
    isScalar(node) && node.value !== null
      ? typeof node.value === "string"
        ? node.value
        : (node.source ?? String(node.value))
      : undefined;

  const visit = (node: Node | null, path: string, depth: number): void => {
    if (node === null || (isScalar(node) && node.value === null)) {
      const isLeftOut = path === "" || isSection(path);
      if (!isLeftOut) fault(path, "has no value; set one or remove the line");
    } else if (isAlias(node)) {
      fault(path, "is a YAML alias, which is not supported; repeat the value");
    } else if (depth > DEPTH_MAX) {
      fault(path, "is nested too deeply");
    } else if (isMap(node)) {
      for (const pair of node.items) {
        const key = scalarText(pair.key);
        if (key === undefined) fault(path, "has a key that is not a string");
        else visit(pair.value as Node | null, path ? `${path}.${key}` : key, depth + 1);
      }
    } else if (path === "") {
      fault(path, "must be a map of settings");
    } else if (isSeq(node)) {
      const items = node.items.map(scalarText);
      const texts = items.filter((item) => item !== undefined);
      if (texts.length < items.length) fault(path, "must be a list of strings");
      else values.push({ path, text: texts.join(","), line: lineOf(node) });
    } else {
      const given = scalarText(node) ?? "";
      if (!TYPOGRAPHIC_QUOTE.test(given)) values.push({ path, text: given, line: lineOf(node) });
      else fault(path, "begins with a typographic quote; use a plain one or none");
    }
  };
  visit(document.contents as Node | null, "", 0);
  return { values, faults };
}
