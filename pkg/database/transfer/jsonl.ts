/** The lines of the lossless format. Nodes and relationships have the shape of APOC's export. */
import type { JsonObject } from "../../base/index.ts";
import type { SchemaDefinition } from "../../storage/index/schema-definition.ts";

export const FORMAT_NAME = "nornic";
export const FORMAT_VERSION = 1;

export interface HeaderLine {
  readonly type: "header";
  readonly format: typeof FORMAT_NAME;
  readonly version: number;
  /** The state of the whole store. Absent in the export of a query. */
  readonly position?: { readonly index: number; readonly term: number };
  readonly nodes?: number;
  readonly relationships?: number;
  readonly tables?: number;
  /** The part of the store that the file holds. The counts are those of the whole store. */
  readonly only?: "graph" | "tables" | undefined;
}

/** Properties are in the stored form, with type tags. */
export interface NodeLine {
  readonly type: "node";
  readonly id: string;
  readonly labels: readonly string[];
  readonly properties: JsonObject;
}

export interface RelationshipLine {
  readonly type: "relationship";
  readonly id: string;
  readonly label: string;
  readonly start: { readonly id: string };
  readonly end: { readonly id: string };
  readonly properties: JsonObject;
}

export type EntityLine = NodeLine | RelationshipLine;

export type DumpLine =
  | HeaderLine
  | EntityLine
  | { readonly type: "schema"; readonly definition: SchemaDefinition; readonly cypher: string }
  | {
      readonly type: "index";
      readonly label: string;
      readonly property: string;
      readonly cypher: string;
    }
  | { readonly type: "sql"; readonly statement: string }
  /** Precedes the rows of a table. Its names are quoted as SQL requires. */
  | { readonly type: "table"; readonly name: string; readonly columns: readonly string[] }
  | { readonly type: "row"; readonly values: readonly (string | null)[] }
  /** Its absence reveals a truncated file. */
  | { readonly type: "end" };

export const lineOf = (line: DumpLine): string => `${JSON.stringify(line)}\n`;

/** Finds the type without parsing. Undefined if the line does not begin with it. */
export function typeOfLine(text: string): string | undefined {
  return text.startsWith('{"type":"') ? text.slice(9, text.indexOf('"', 9)) : undefined;
}
