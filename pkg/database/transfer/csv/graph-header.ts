/** Assigns a role to each column of a CSV file with nodes or relationships. */
import { inputError, shown } from "../errors.ts";
import { type TextType, textTypeNamed } from "../typed-text.ts";
import type { Table } from "./table.ts";

const ROLES = ["ID", "LABEL", "START_ID", "END_ID", "TYPE", "IGNORE"] as const;
export type Role = (typeof ROLES)[number];

export interface HeaderColumn {
  readonly at: number;
  /** The property's name; empty if the column sets none. */
  readonly name: string;
  readonly role?: Role | undefined;
  readonly group?: string | undefined;
  /** Undefined if the header declares none. */
  readonly type?: TextType | undefined;
  readonly isList?: boolean;
  /** The length of a vector. */
  readonly dimensions?: number;
  readonly options: Readonly<Record<string, string | undefined>>;
}

export interface GraphHeader {
  /** The program whose names of roles the header uses. */
  readonly style: "neo4j-admin" | "Gremlin" | "APOC" | "plain";
  /** Whether a CSV column without a type holds strings. */
  readonly isTyped: boolean;
  readonly columns: readonly HeaderColumn[];
}

const FIELD = /^(.*?):\s*(\w+)(\[\])?(?:\((.*)\))?(?:\s*\{(.*)\}(?:\((.*)\))?)?$/s;
const OPTIONS = ["label", "id-type", "crs", "timezone"];
const VECTOR_OPTIONS = ["coordinatetype", "dimensions"];
const APOC = {
  _id: "ID",
  _labels: "LABEL",
  _start: "START_ID",
  _end: "END_ID",
  _type: "TYPE",
} as const;
const GREMLIN = { "~id": "ID", "~label": "LABEL", "~from": "START_ID", "~to": "END_ID" } as const;

/** @param needsId - the file may hold nodes, and no option names their id column */
export function parseGraphHeader(table: Table, needsId: boolean): GraphHeader {
  const { path } = table;
  const given = table.names.map((name, at) => (table.mayDeclare(at) ? name : ""));
  const names = given.map((name) =>
    name.replace(/^(_id|_start|_end):id$|^(_labels|_type):label$/, "$1$2"),
  );
  const usesTypes = names.some((name, at) => name !== given[at]);
  const isApoc = usesTypes || (names.includes("_id") && names.includes("_labels"));
  const aliases: Readonly<Record<string, Role>> = isApoc
    ? APOC
    : { ...GREMLIN, "~label": names.includes("~from") ? "TYPE" : "LABEL" };
  const fail = (text: string, problem: string) =>
    inputError(
      path,
      `the column ${shown(text)} ${problem}`,
      "correct the header, or replace it with --header",
    );
  const has = (pattern: RegExp) => names.some((name) => pattern.test(name));
  // neo4j-admin ignores case, but in a name such as `dc:type` the suffix is not a role.
  const caselessRoles: Role[] = ["IGNORE", "START_ID", "END_ID"];
  const ids = names.filter((name) => /(^|:|~)id($|[({:])/i.test(name));
  if (has(/:start_id\b/i)) caselessRoles.push("TYPE");
  else if (needsId && ids.length === 1 && has(/:id\b/i)) caselessRoles.push("ID", "LABEL");
  const columns = names.map((text, at): HeaderColumn => {
    if (!table.mayDeclare(at)) return { at, name: table.names[at] as string, options: {} };
    if (Object.hasOwn(aliases, text)) return { at, name: "", role: aliases[text], options: {} };
    return parseColumn(text, at, isApoc ? [] : caselessRoles, (problem) => fail(text, problem));
  });
  const hasRoles = columns.some(({ role }) => role !== undefined && role !== "IGNORE");
  for (const column of columns) {
    const { name, role, type, isList } = column;
    const text = names[column.at] || name;
    if (hasRoles && !isApoc && !role && !type && FIELD.test(names[column.at] as string))
      throw fail(text, "has an unknown type; if that is part of its name, append :string");
    const isTwin = (other: HeaderColumn) =>
      other.at < column.at &&
      (role === undefined
        ? name !== "" && other.name === name && other.type === type && other.isList === isList
        : other.role === role && role !== "LABEL" && role !== "IGNORE");
    // APOC lists the properties of the nodes and those of the relationships separately.
    if (columns.some(isTwin) && !isApoc) throw fail(text, "occurs twice");
  }
  const other = has(/^~(id|from)$/) ? "Gremlin" : hasRoles ? "neo4j-admin" : "plain";
  const style = isApoc ? "APOC" : other;
  return { style, isTyped: isApoc ? usesTypes : hasRoles, columns };
}

/** The name of a column without its last suffix, which may be a type or a role. */
export const withoutSuffix = (text: string): string => FIELD.exec(text)?.[1]?.trim() ?? text;

function parseColumn(
  text: string,
  at: number,
  caselessRoles: readonly Role[],
  fail: (problem: string) => Error,
): HeaderColumn {
  const [, given = "", word = "", list, group, settings, lateGroup] = FIELD.exec(text) ?? [];
  const name = given.trim();
  const role = ROLES.find((one) => one === word.toUpperCase());
  const isRole =
    role !== undefined && (word === role || name === "" || caselessRoles.includes(role));
  const isVector = word.toLowerCase() === "vector" && settings !== undefined;
  if (/:(START_|END_)?ID\s*[({]/.test(text) && !isRole) throw fail("is malformed");
  const options = parseOptions(settings);
  const type = textTypeNamed(isVector ? (options.coordinatetype ?? "") : word);
  if (!isRole && !isVector && type === undefined) return { at, name: text, options: {} };
  const unknown = Object.keys(options).find(
    (one) => !(isVector ? VECTOR_OPTIONS : OPTIONS).includes(one),
  );
  if (unknown !== undefined) throw fail(`has the unsupported option ${unknown}`);
  if (textTypeNamed(options["id-type"] ?? "string") === undefined)
    throw fail("has an unknown id-type");
  if (isRole)
    return { at, name: role === "ID" ? name : "", role, group: group ?? lateGroup, options };
  if (!isVector) return { at, name, type, isList: list !== undefined, options };
  const dimensions = Number(options.dimensions);
  if ((type === "long" || type === "double") && dimensions > 0)
    return { at, name, type, isList: true, dimensions, options };
  throw fail("needs a numeric coordinateType and dimensions");
}

function parseOptions(text = ""): Record<string, string> {
  const pairs = [...text.matchAll(/([\w-]+)\s*:\s*['"]?([^,'"]*)/g)];
  return Object.fromEntries(
    pairs.map(([, name = "", value = ""]) => [name.toLowerCase(), value.trim()]),
  );
}

/** Finds a column by its name, in any letter case if there is no exact match. */
export function findColumn(
  columns: readonly HeaderColumn[],
  name: string,
): HeaderColumn | undefined {
  const lower = name.toLowerCase();
  return (
    columns.find((one) => one.name === name) ??
    columns.find((one) => one.name.toLowerCase() === lower)
  );
}
