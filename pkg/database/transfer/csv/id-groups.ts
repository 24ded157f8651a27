/** Decides which nodes the values of an endpoint column refer to. */

import type { JsonObject } from "../../../base/index.ts";
import { sh } from "../../../base/shell.ts";
import { plainName, storedName } from "../../../storage/values/stored.ts";
import { inputError, shown } from "../errors.ts";
import { isReadFrom, originalId } from "../import/element-ids.ts";
import { declaredKeys, valueText } from "../import/entity-key.ts";
import { type NodeProbe, prefixOf } from "../import/graph-input.ts";
import type { ImportRun } from "../import/import-run.ts";
import { cypherName } from "../quoting.ts";
import type { HeaderColumn } from "./graph-header.ts";
import type { CsvGraphInput, IdGroup } from "./graph-input.ts";
import { looseName } from "./header-line.ts";
import { withoutPadding } from "./numbers.ts";
import type { Table } from "./table.ts";

interface SampledNode {
  readonly id: string;
  readonly labels: readonly string[];
  readonly properties: JsonObject;
}

const SAMPLE_VALUES = 500;
const SAMPLE_NODES = 50;
const KEY_WORD = "(id|uuid|no|nr|num|number|key|code|ref|fk|name|title)";
const AFFIXES = new RegExp(
  `^(from|to|source|target|start|end|src|dst|id|fk)? e?s?${KEY_WORD}?\\d?$`,
);

/** Whether a column such as `movie_no` or `toMovie` is named after the label `Movie` or `Movies`. */
const isNamedAfter = (column: string, label: string): boolean =>
  [looseName(label), looseName(label).replace(/s$/, "")].some(
    (stem) => stem !== "" && AFFIXES.test(looseName(column).replace(stem, " ")),
  );

export class IdGroups {
  readonly #run: ImportRun;
  readonly #files: readonly CsvGraphInput[];
  readonly #samples = new Map<string, readonly SampledNode[]>();

  constructor(run: ImportRun, inputs: readonly CsvGraphInput[]) {
    this.#run = run;
    this.#files = inputs.filter(({ kinds }) => kinds.includes("node"));
  }

  /** Some stored nodes of the label. */
  async sample(label: string): Promise<readonly SampledNode[]> {
    if (label !== "" && !this.#samples.has(label)) {
      const rows = await this.#run.query(
        `MATCH (n:${cypherName(label)}) RETURN n LIMIT ${SAMPLE_NODES}`,
      );
      this.#samples.set(
        label,
        rows.map(([tagged]) => Object.values(tagged as JsonObject)[0] as unknown as SampledNode),
      );
    }
    return this.#samples.get(label) ?? [];
  }

  /** The key of a label is the id column of its file, its declared key, or the id of its stored nodes. */
  async named(label: string): Promise<IdGroup> {
    const { options } = this.#run;
    const file = this.#files.find(({ roles: { id } }) => id && (id.group ?? "") === label);
    const key = declaredKeys(options).find((one) => one.label === label)?.properties;
    const declared = key?.length === 1 ? key[0] : undefined;
    const nodes = await this.sample(label);
    const { property, ...evidence }: StoredKey =
      file || declared
        ? { property: (label && (file ? file.roles.id?.name : declared)) || undefined }
        : storedKey(label, nodes, options.idPrefix);
    const hasStringIds =
      file?.properties.some(({ name, type }) => name === property && type === "string") ||
      nodes.some(({ properties }) => typeof properties[property ?? ""] === "string");
    const hasIntegerIds = file?.hasIntegerIds ?? options.idType === "integer";
    return {
      label,
      property,
      isIdGroup: file !== undefined && file.idColumn?.label !== label,
      isDeclared: declared !== undefined && property === declared,
      ...evidence,
      hasIntegerIds,
      hasStringIds,
    };
  }

  /**
   * Finds the group of a column by its name and its first values.
   * @param flag - the option that names the group
   * @returns undefined if no node has any of the values
   * @throws TransferError if the evidence points to several groups
   */
  async find(
    table: Table,
    { at, role }: HeaderColumn,
    flag: string,
    probe: NodeProbe,
  ): Promise<IdGroup | undefined> {
    const name = table.names[at] as string;
    const values = firstValues(table, at);
    const occursIn = (group: IdGroup) =>
      probe(group, group.hasIntegerIds ? values.map(withoutPadding) : values);
    // In the format of `neo4j-admin`, an endpoint without a group is a node without a group.
    const bare = await this.named("");
    if (role !== undefined && (await occursIn(bare))) return bare;
    const own = this.#files.map(({ roles: { id }, labels }) => (id ? id.group : labels[0]) ?? "");
    const groups: IdGroup[] = [];
    for (const label of new Set([
      "",
      ...own,
      ...(await this.#run.query("CALL db.labels()")).map(String),
    ]))
      groups.push(await this.named(label));
    const isNamed = ({ label, property = "id" }: IdGroup) =>
      isNamedAfter(name, label) ||
      (looseName(property) === looseName(name) && looseName(name) !== "id");
    const found: IdGroup[] = [];
    // A search by property may scan a label, so it needs some evidence, or is the last resort.
    for (const group of groups)
      if (
        await occursIn(
          group.isDeclared || isNamed(group) ? group : { ...group, property: undefined },
        )
      )
        found.push(group);
    for (const group of found.length === 0 ? groups : [])
      if (group.property && (await occursIn(group))) found.push(group);
    const named = found.filter(isNamed);
    const [only, other] = named.length === 1 ? named : found;
    if (only === undefined) return undefined;
    const list = found.map(({ label }) => label || "nodes without a group").join(" and ");
    const problem = `the values of column ${shown(name)} are ids of ${list}`;
    const choice = ({ label }: IdGroup) =>
      role
        ? `name the id group, as in ${name}(${label})`
        : `name the label, as in ${flag} ${label}:${name}`;
    if (other !== undefined) throw inputError(table.path, problem, choice(other));
    const alternative =
      named.length === 0 &&
      only.label !== "" &&
      groups.find((group) => this.#isAlternative(group, only, name, values));
    if (!alternative) return only;
    const key =
      alternative.property === undefined
        ? `, and its key, as in ${sh`--key ${alternative.label}:COLUMN`}`
        : "";
    throw inputError(
      table.path,
      `${problem}, but it may refer to ${alternative.label}`,
      choice(alternative) + key,
    );
  }

  /** Whether the column may mean a label in which its values were not found as ids. */
  #isAlternative(
    { label, property }: IdGroup,
    found: IdGroup,
    name: string,
    values: readonly string[],
  ): boolean {
    const nodes = this.#samples.get(label) ?? [];
    const files = this.#files.filter(({ labels }) => labels.includes(label));
    const members = [...nodes, ...files];
    if (members.length === 0 || members.some(({ labels }) => labels.includes(found.label)))
      return false;
    if (isNamedAfter(name, label)) return true;
    const isKeyName = (column: string) =>
      !isNamedAfter(column, found.label) &&
      (isNamedAfter(column, label) || new RegExp(`^${KEY_WORD}$`).test(looseName(column)));
    // A file of nodes that has no id column, although the values fit one of its columns.
    const hasColumn = ({ table, roles }: CsvGraphInput) =>
      roles.id === undefined &&
      table.names.some(
        (column, at) =>
          (isKeyName(column) || (at === 0 && looseName(column) === looseName(name))) &&
          containsAll(table, at, values),
      );
    if (files.some(hasColumn)) return true;
    const stored = nodes.flatMap(({ properties }) => Object.entries(properties));
    return stored.some(
      ([key, value]) =>
        (property ? key === property : isKeyName(key)) && values.includes(valueText(value)),
    );
  }
}

type StoredKey = Pick<IdGroup, "property" | "possibleKey" | "isAssumed">;

/** The property that an earlier import has used for the element ids, or else one named like an id. */
function storedKey(label: string, nodes: readonly SampledNode[], idPrefix = ""): StoredKey {
  const prefix = idPrefix + prefixOf(label);
  const imported = nodes.filter(({ id }) => id.startsWith(prefix));
  const names = [...new Set(nodes.flatMap(({ properties }) => Object.keys(properties)))];
  const agreeing = names.map(
    (name) =>
      imported.filter(
        ({ id, properties }) => originalId(id) === prefix + valueText(properties[name] ?? null),
      ).length,
  );
  const most = Math.max(0, ...agreeing);
  const agreeingIn = (count: number) =>
    names.filter((_, at) => (agreeing[at] ?? 0) >= count).map(plainName);
  const best = agreeingIn(most);
  const usual = namedLikeId(label, best);
  // One node is no evidence against a property that is named like an id.
  const possibleKey = namedLikeId(label, agreeingIn(most === 1 ? 0 : imported.length / 4));
  if (usual === undefined && possibleKey !== undefined) return { possibleKey };
  const property = usual ?? (most > 0 && best.length === 1 ? best[0] : undefined);
  if (property === undefined) return {};
  // Keys can change after an import, and another property can equal a few ids by chance.
  const { length } = imported.filter(({ id, properties }) =>
    isReadFrom(properties[storedName(property)] ?? null, originalId(id).slice(prefix.length)),
  );
  const isKey = usual ? 2 * length >= imported.length : 2 * length > imported.length;
  return isKey ? { property, isAssumed: imported.length === 0 } : { possibleKey: property };
}

function namedLikeId(label: string, names: readonly string[]): string | undefined {
  const like = (usual: string) => names.find((name) => looseName(name) === looseName(usual));
  return like("id") ?? like(`${label}id`);
}

function firstValues(table: Table, at: number): readonly string[] {
  const values = new Set<string>();
  let rows = 0;
  for (const { fields } of table.rows()) {
    values.add(table.idOf(fields[at]));
    rows += 1;
    if (values.size === SAMPLE_VALUES || rows === 100 * SAMPLE_VALUES) break;
  }
  return [...values].filter(Boolean);
}

function containsAll(table: Table, at: number, values: readonly string[]): boolean {
  const missing = new Set(values);
  for (const { fields } of table.rows())
    if (missing.delete(table.idOf(fields[at])) && missing.size === 0) return true;
  return false;
}
