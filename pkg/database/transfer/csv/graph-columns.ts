/** Decides from the header and the options which columns hold ids, labels, types and properties. */
import { sh } from "../../../base/shell.ts";
import { inputError, shown } from "../errors.ts";
import type { EntityKind } from "../import/graph-input.ts";
import type { NodeFiles, RelationshipFiles } from "../options.ts";
import { findColumn, type GraphHeader, type HeaderColumn, type Role } from "./graph-header.ts";
import { looseName } from "./header-line.ts";
import { sampleRows, type Table } from "./table.ts";

export interface GraphColumns {
  readonly kinds: readonly EntityKind[];
  readonly id?: HeaderColumn | undefined;
  /** The group of an endpoint is undefined until it has been found. */
  readonly start?: HeaderColumn | undefined;
  readonly end?: HeaderColumn | undefined;
  readonly type?: HeaderColumn | undefined;
  /** Gephi's column `Type`, which says whether an edge is directed. */
  readonly direction?: HeaderColumn | undefined;
  /** The column that may identify the relationships. It stays a property. */
  readonly key?: HeaderColumn | undefined;
  readonly labels: readonly HeaderColumn[];
  readonly properties: readonly HeaderColumn[];
}

const ENDPOINT_NAMES = {
  from: /^(from|source|start|src)(node)?(id)?$/,
  to: /^(to|target|end|dst|dest|destination)(node)?(id)?$/,
};

/**
 * @param kind - undefined if the header decides
 * @param keyProperty - the declared key of the nodes, which is their id if they have no other
 */
export function assignColumns(
  table: Table,
  { columns, style }: GraphHeader,
  spec: NodeFiles & RelationshipFiles,
  kind: EntityKind | undefined,
  keyProperty: string | undefined,
): GraphColumns {
  const { withRole, fail, named, properties } = finders(table, columns, spec);
  const labels = columns.filter(({ role }) => role === "LABEL");
  if (kind === undefined && style === "plain")
    throw fail(
      "its header does not say whether it holds nodes, relationships or rows",
      `pass ${sh`--nodes Label=${table.path}`}, ${sh`--relationships TYPE=${table.path}`} or --table NAME`,
    );
  if (kind === "node" || (kind === undefined && withRole("START_ID") === undefined)) {
    if (withRole("START_ID"))
      throw fail(
        "its header has :START_ID",
        withRole("ID") ? "name the file without --nodes" : "import it with --relationships",
      );
    const [label = ""] = spec.labels ?? [];
    const usual = ["id", `${label}id`].map((one) =>
      columns.find(({ name }) => looseName(name) === looseName(one)),
    );
    const plain =
      spec.id === undefined
        ? (usual[0] ?? usual[1] ?? columns.find(({ name }) => name === keyProperty))
        : spec.id && named(spec.id, "--id");
    const id =
      (spec.id === undefined && withRole("ID")) || (plain ? { ...plain, group: label } : undefined);
    return { kinds: ["node"], id, labels, properties: properties([]) };
  }
  return { ...relationshipColumns(table, columns, spec, kind), labels };
}

function relationshipColumns(
  table: Table,
  columns: readonly HeaderColumn[],
  spec: RelationshipFiles,
  kind: EntityKind | undefined,
): Omit<GraphColumns, "labels"> {
  const { withRole, fail, named, properties } = finders(table, columns, spec);
  const endpoint = (side: "from" | "to", role: Role): HeaderColumn => {
    const given = spec[side];
    const [, group, name = ""] =
      (findColumn(columns, given ?? "") ? undefined : /^([^:]*):(.*)$/s.exec(given ?? "")) ?? [];
    if (given !== undefined)
      return { ...named(group === undefined ? given : name, `--${side}`), group };
    const column =
      withRole(role) ?? columns.find((one) => ENDPOINT_NAMES[side].test(looseName(one.name)));
    if (column !== undefined) return column;
    throw fail(
      `none of its columns is :${role} or ${shown(side)}`,
      `name it with --${side} [Label:]COLUMN, or pass --header from,to if the file has no header`,
    );
  };
  const start = endpoint("from", "START_ID");
  const end = endpoint("to", "END_ID");
  const plainType =
    spec.type === undefined && !withRole("TYPE") ? findColumn(columns, "type") : undefined;
  const direction = plainType && isDirection(table, plainType, start) ? plainType : undefined;
  const type = withRole("TYPE") ?? (direction ? undefined : plainType);
  if ((type ?? direction ?? spec.type) === undefined)
    throw fail(
      "it has no column :TYPE",
      `name the type: ${sh`--relationships TYPE=${table.path}`}`,
    );
  const id = withRole("ID");
  const kinds =
    kind === undefined && id !== undefined
      ? (["node", "relationship"] as const)
      : (["relationship"] as const);
  const own = properties([start, end, type]);
  const usual = id === undefined && spec.id === undefined ? findColumn(own, "id") : undefined;
  const key = spec.id
    ? named(spec.id, "--id")
    : [start.at, end.at].includes(usual?.at ?? -1)
      ? undefined
      : usual;
  return {
    kinds,
    id,
    start,
    end,
    type,
    direction,
    key,
    properties: key && !own.includes(key) ? [key, ...own] : own,
  };
}

/** `DIRECTED` is also a relationship type, between people and films, but Gephi never writes capitals. */
function isDirection(table: Table, { at }: HeaderColumn, start: HeaderColumn): boolean {
  const values = sampleRows(table).flatMap(({ fields }) => fields[at]?.trim() || []);
  if (!values.every((value) => /^((un)?directed|mixed|mutual)$/i.test(value))) return false;
  const isGephi = looseName(start.name) === "source";
  return values.some((value) => /^un/i.test(value) || (isGephi && value !== value.toUpperCase()));
}

function finders(table: Table, columns: readonly HeaderColumn[], spec: RelationshipFiles) {
  const withRole = (role: Role) => columns.find((one) => one.role === role);
  const fail = (message: string, hint: string) => inputError(table.path, message, hint);
  const named = (name: string, flag: string): HeaderColumn => {
    const column = findColumn(columns, name);
    if (column !== undefined) return column;
    throw fail(
      `it has no column ${shown(name)}, only ${table.names.join(", ")}`,
      `correct ${flag}`,
    );
  };
  const properties = (used: readonly (HeaderColumn | undefined)[]) =>
    spec.properties?.map((name) => named(name, "--properties")) ??
    columns.filter(({ name, at }) => name !== "" && !used.some((one) => one?.at === at));
  return { withRole, fail, named, properties };
}
