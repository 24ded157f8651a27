/** The decisions that span the CSV files of one import: types, keys and endpoints. */
import { sh } from "../../../base/shell.ts";
import { inputError, shown } from "../errors.ts";
import { importGraph } from "../import/graph-import.ts";
import type { EntityKind, GraphInput, NodeProbe } from "../import/graph-input.ts";
import type { ImportRun } from "../import/import-run.ts";
import { readExamples } from "../import/stored-types.ts";
import { KeySet } from "../key-set.ts";
import type { NodeFiles, RelationshipFiles } from "../options.ts";
import { type TextType, typeName } from "../typed-text.ts";
import { ambiguousNumbers, checkOverrides, lostZero, overridesOf } from "./column-survey.ts";
import { CsvTable } from "./csv-table.ts";
import { EndpointInput } from "./endpoint-input.ts";
import type { HeaderColumn } from "./graph-header.ts";
import { CsvGraphInput, type IdGroup } from "./graph-input.ts";
import { looseName } from "./header-line.ts";
import { IdGroups } from "./id-groups.ts";
import { holdsJson, JsonTable } from "./json-table.ts";
import type { PropertyColumn } from "./property-reader.ts";
import { unevenZeroIn } from "./spellings.ts";

/** @param specs - each with its kind; undefined if the header decides */
export async function importCsvGraph(
  run: ImportRun,
  specs: readonly (readonly [EntityKind | undefined, NodeFiles & RelationshipFiles])[],
): Promise<void> {
  const inputs: CsvGraphInput[] = [];
  for (const [kind, spec] of specs) {
    const table =
      kind && holdsJson(run, spec)
        ? await JsonTable.open(run, spec)
        : new CsvTable(run, spec, kind === "relationship");
    if (table !== undefined) inputs.push(new CsvGraphInput(run, table, spec, kind));
    else run.warn(`${[spec.file].flat().join()}: it has no records`);
  }
  checkOverrides(
    run.options,
    inputs.flatMap(({ open, untyped }) => [
      ...open,
      ...untyped.map(({ at, name }) => ({ at, name, use: "property" as const })),
    ]),
  );
  for (const input of inputs) await input.survey();
  unifyTypes(run, inputs);
  chooseRelationshipIds(run, inputs);
  const groups = new IdGroups(run, inputs);
  for (const input of inputs) await checkIdColumn(input, groups);
  await importGraph(run, inputs, (probe) => link(run, inputs, groups, probe));
}

/** Gives the inferred columns of one label and property a type that holds the values of all. */
function unifyTypes(run: ImportRun, inputs: readonly CsvGraphInput[]): void {
  const pools = new Map<string, PropertyColumn[]>();
  for (const { kinds, labels, spec, properties } of inputs)
    for (const owner of labels.length > 0 ? labels : [spec.type ?? `the ${kinds[0]}s`])
      for (const column of properties) {
        const name = `${shown(column.name)} of ${owner}`;
        const isMixed = column.keepsTypes && column.type === "json";
        if (!column.isList && !column.isStored && !isMixed && column.stats?.hasValues !== false)
          pools.set(name, [...(pools.get(name) ?? []), column]);
      }
  // A file with two labels is in two pools, so one change can require another.
  for (let isChanged = true; isChanged;) {
    isChanged = false;
    for (const [name, pool] of pools) {
      const type = commonType(pool);
      for (const column of pool.filter((one) => one.stats && one.type !== type)) {
        column.type = type;
        isChanged = true;
        run.warn(
          `the property ${name} is read as ${typeName(type)}s in all files, because their types differ`,
        );
      }
    }
  }
  for (const pool of pools.values()) checkZeros(run, inputs, pool);
}

/** Each file may write a fixed number of decimals, and yet one has `3.1` and another `3.10`. */
function checkZeros(
  run: ImportRun,
  inputs: readonly CsvGraphInput[],
  pool: readonly PropertyColumn[],
): void {
  const overrides = overridesOf(run.options);
  const floats = pool.filter(({ type, name }) => type === "double" && !overrides.has(name));
  const spellingsOf = ({ stats, style }: PropertyColumn) => stats?.spellings[style.decimal ?? "."];
  const zero = unevenZeroIn(floats.flatMap((column) => spellingsOf(column) ?? []));
  const column = zero && floats.find((one) => spellingsOf(one)?.padded === zero);
  const input = column && inputs.find(({ properties }) => properties.includes(column));
  if (!input) return;
  const { name, style } = column;
  throw ambiguousNumbers(input.table.path, [
    { name, decimal: style.decimal, loss: lostZero(zero) },
  ]);
}

function commonType(pool: readonly PropertyColumn[]): TextType {
  const [only = "string", other] = new Set(pool.map(({ type }) => type));
  if (other === undefined) return only;
  const fitsFloat = ({ type, stats }: PropertyColumn) =>
    type === "double" || (type === "long" && !stats?.hasLongIntegers);
  return pool.every(fitsFloat) ? "double" : "string";
}

/** A column `ID` matches no stored `id`, so every row would become a second node. */
async function checkIdColumn(
  { idColumn, properties, spec, table }: CsvGraphInput,
  groups: IdGroups,
): Promise<void> {
  if (idColumn?.label === undefined || idColumn.group !== undefined || spec.id) return;
  const { label, property } = idColumn;
  if (properties.some(({ name, isStored, isKey }) => name === property && (isStored || isKey)))
    return;
  const names = (await groups.sample(label)).flatMap((node) => Object.keys(node.properties));
  const similar = names.find((name) => looseName(name) === looseName(property));
  if (similar === undefined || names.includes(property)) return;
  throw inputError(
    table.path,
    `its id column is ${shown(property)}, but the stored nodes of ${label} have ${shown(similar)}`,
    `rename the columns with --header, or pass ${sh`--id ${property}`} if it is another property`,
  );
}

/** A column named `id` identifies relationships unless its values show that it does not. */
function chooseRelationshipIds(run: ImportRun, inputs: readonly CsvGraphInput[]): void {
  const candidates = inputs.filter(({ roles }) => roles.key !== undefined);
  for (const type of new Set(candidates.map(({ spec }) => spec.type))) {
    const files = candidates.filter(({ spec }) => spec.type === type);
    const isKey = !run.options.append && haveUniqueIds(files);
    for (const input of files)
      if (isKey || input.spec.id)
        input.idColumn = { property: (input.roles.key as HeaderColumn).name };
  }
}

function haveUniqueIds(inputs: readonly CsvGraphInput[]): boolean {
  const seen = new KeySet();
  try {
    for (const {
      table,
      roles: { key, type },
    } of inputs)
      for (const { fields } of table.rows()) {
        const id = key && table.idOf(fields[key.at]);
        if (table.fits(fields) && !(id && seen.add(0, `${type && fields[type.at]} ${id}`)))
          return false;
      }
    return true;
  } finally {
    seen.close();
  }
}

async function link(
  run: ImportRun,
  inputs: readonly CsvGraphInput[],
  groups: IdGroups,
  probe: NodeProbe,
): Promise<readonly GraphInput[]> {
  const created = new Map<string, IdGroup>();
  for (const input of inputs) {
    const {
      table,
      kinds,
      roles: { start, end },
      spec: { createEndpoints },
    } = input;
    if (start === undefined || end === undefined) continue;
    const usual =
      kinds.length > 1 ? "" : typeof createEndpoints === "string" ? createEndpoints : undefined;
    const resolve = async (column: HeaderColumn, flag: string) => {
      const label = column.group ?? usual;
      const group = await (label === undefined
        ? groups.find(table, column, flag, probe)
        : groups.named(label));
      return group && forColumn(run, table.path, column, group);
    };
    const from = await resolve(start, "--from");
    const to = await resolve(end, "--to");
    const bare = await groups.named("");
    input.endpoints = { from: from ?? bare, to: to ?? bare };
    if (createEndpoints && !(from && to) && (from ?? to)?.label)
      throw inputError(
        table.path,
        `the label of the ${from ? "end" : "start"} nodes is unknown`,
        "name it, as in --create-endpoints Label",
      );
    for (const group of createEndpoints ? [from ?? bare, to ?? bare] : [])
      created.set(group.label, group);
  }
  const sources = inputs.filter(({ spec }) => spec.createEndpoints);
  const implied: GraphInput[] = [];
  for (const group of created.values()) {
    const { label, property = "id" } = group;
    const examples = label === "" ? undefined : await readExamples(run, "node", label, [property]);
    implied.push(new EndpointInput(group, sources, examples?.get(property)));
  }
  return implied;
}

/** A plain endpoint column holds keys. One of `neo4j-admin` may hold ids that no property has. */
function forColumn(run: ImportRun, path: string, { role }: HeaderColumn, group: IdGroup): IdGroup {
  const { label, possibleKey } = group;
  if (possibleKey !== undefined) {
    const problem = `the nodes of ${label} were imported with ids that differ from their ${possibleKey}`;
    const byKey = `${sh`--key ${label}:${possibleKey}`} finds endpoints by that property`;
    const byId = `the columns :START_ID(${label}) and :END_ID(${label}) by the imported ids`;
    if (role === undefined) throw inputError(path, problem, `${byKey}, and ${byId}`);
    run.warn(`${path}: ${problem}; ${byKey}`);
  }
  return role === undefined ? group : { ...group, isIdGroup: true };
}
