/** Assigns a role to each column of a CSV file with nodes or relationships. */
import { inputError, shown } from "../errors.js";
import { type TextType, textTypeNamed } from "../typed-text.js";
import type { CsvTable } from "./csv-table.js";

const ROLES = ["ID", "LABEL", "START_ID", "END_ID", "TYPE", "IGNORE"] as const;
export type Role = (typeof ROLES)[number];

export interface HeaderColumn {
  readonly at: number;
  /** The property's name; empty if the column sets none. */
  readonly name: string;
  readonly role?: Role | undefined;
  /** The id group. */
  readonly group?: string | undefined;
  /** Undefined if the header declares none. */
  readonly type?: TextType | undefined;
  readonly isList?: boolean;
  readonly options: Readonly<Record<string, string | undefined>>;
}

export interface GraphHeader {
  /** `admin` has the roles of `neo4j-admin`, or Gremlin's, and `apoc` those of APOC's export. */
  readonly style: "admin" | "apoc" | "plain";
  readonly columns: readonly HeaderColumn[];
}

const FIELD = /^(.*?):\s*(\w+)(\[\])?(?:\((.*)\))?(?:\{(.*)\})?$/s;
const OPTIONS = ["label", "id-type", "crs", "timezone"];
const APOC = {
  _id: "ID",
  _labels: "LABEL",
  _start: "START_ID",
  _end: "END_ID",
  _type: "TYPE",
} as const;
const GREMLIN = { "~id": "ID", "~label": "LABEL", "~from": "START_ID", "~to": "END_ID" } as const;

export function parseGraphHeader({ names, path }: CsvTable): GraphHeader {
  const isApoc = names.includes("_id") && names.includes("_labels");
  const aliases: Readonly<Record<string, Role>> = isApoc
    ? APOC
    : { ...GREMLIN, "~label": names.includes("~from") ? "TYPE" : "LABEL" };
  const fail = (text: string, problem: string) =>
    inputError(
      path,
      `the column ${shown(text)} ${problem}`,
      "correct the header, or replace it with --header",
    );
  const columns = names.map((text, at): HeaderColumn => {
    if (Object.hasOwn(aliases, text)) return { at, name: "", role: aliases[text], options: {} };
    const [, name = "", word = "", list, group, settings] = FIELD.exec(text) ?? [];
    const role = ROLES.find((one) => one === word.toUpperCase());
    const type = textTypeNamed(word);
    // In a name such as `dc:type`, the suffix is not a role.
    const isRole = role !== undefined && (word === role || name === "" || role === "IGNORE");
    if (!isRole && type === undefined) return { at, name: text, options: {} };
    const options = parseOptions(settings);
    const unknown = Object.keys(options).find((one) => !OPTIONS.includes(one));
    if (unknown !== undefined) throw fail(text, `has the unsupported option ${unknown}`);
    if (!isRole) return { at, name: name.trim(), type, isList: list !== undefined, options };
    return { at, name: role === "ID" ? name.trim() : "", role, group, options };
  });
  const hasRoles = columns.some(({ role }) => role !== undefined && role !== "IGNORE");
  for (const column of columns) {
    const { name, role, type, isList } = column;
    const text = names[column.at] as string;
    if (hasRoles && !isApoc && !role && !type && FIELD.test(text))
      throw fail(text, "has an unknown type; if that is part of its name, append :string");
    const isTwin = (other: HeaderColumn) =>
      other.at < column.at &&
      (role === undefined
        ? name !== "" && other.name === name && other.type === type && other.isList === isList
        : other.role === role && role !== "LABEL" && role !== "IGNORE");
    // APOC lists the properties of the nodes and those of the relationships separately.
    if (columns.some(isTwin) && !isApoc) throw fail(text, "occurs twice");
  }
  return { style: isApoc ? "apoc" : hasRoles ? "admin" : "plain", columns };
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
