/** The id of a node from CSV is its id group, or its label, and its value: `Person:42`. */
import { inputError, shown } from "../errors.js";
import type { NodeProbe } from "../import/graph-input.js";
import type { CsvTable } from "./csv-table.js";

export const prefixOf = (group: string | undefined): string => (group ? `${group}:` : "");

/** The id groups that the nodes of an import use, each with the name of its id column. */
export type IdGroups = Map<string, string>;

const SAMPLE_VALUES = 500;

/** Compares names as `productID` and `product_id`. */
export const looseName = (name: string): string => name.toLowerCase().replace(/[\s_-]/g, "");

export interface EndpointColumn {
  readonly table: CsvTable;
  readonly at: number;
  /** The flag that names its group. */
  readonly flag: string;
  /** In the format of `neo4j-admin`, an endpoint without a group is a node without a group. */
  readonly prefersBare: boolean;
}

/**
 * Finds the group of a column of endpoints, by its name or else by its first values.
 * @param labels - those of the store, whose nodes may come from an earlier import
 * @throws TransferError if the values occur in several groups
 */
export async function findGroup(
  { table, at, flag, prefersBare }: EndpointColumn,
  groups: IdGroups,
  labels: () => Promise<readonly string[]>,
  probe: NodeProbe,
): Promise<string> {
  const name = table.names[at] as string;
  const sample = new Set<string>();
  let rows = 0;
  for (const { fields } of table.rows()) {
    sample.add(fields[at]?.trim() ?? "");
    rows += 1;
    if (sample.size === SAMPLE_VALUES || rows === 100 * SAMPLE_VALUES) break;
  }
  const occursIn = async (group: string) =>
    (await probe([...sample].map((value) => prefixOf(group) + value))).size > 0;
  if (prefersBare && (await occursIn(""))) return "";
  const found: string[] = [];
  for (const group of new Set(["", ...groups.keys(), ...(await labels())]))
    if (await occursIn(group)) found.push(group);
  const named = found.filter((group) =>
    [group, `${group}id`, groups.get(group) ?? ""].map(looseName).includes(looseName(name)),
  );
  const [only = "", other] = named.length === 1 && looseName(name) !== "id" ? named : found;
  if (other === undefined) return only;
  const list = found.map((group) => group || "nodes without a group").join(" and ");
  throw inputError(
    table.path,
    `the values of column ${shown(name)} are ids of ${list}`,
    prefersBare
      ? `name the id group, as in ${name}(${other})`
      : `name the label, as in ${flag} ${other}:${name}`,
  );
}
