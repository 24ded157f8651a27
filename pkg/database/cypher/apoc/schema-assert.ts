/** `apoc.schema.assert`: makes the indexes and constraints on nodes equal to a description. */

import { isList, type Value, type ValueMap } from "../../../storage/values/index.ts";
import type { CatalogRow } from "../context.ts";
import type { SchemaCommand } from "../parser/ast.ts";
import type { Procedure } from "../procedure.ts";
import { badArgument, fields } from "./config.ts";
import { namesIn } from "./schema-listing.ts";

interface Wanted {
  readonly label: string;
  readonly properties: readonly string[];
  /** It was written as a list, which for a constraint means a node key. */
  readonly isList: boolean;
}

type Kind = "index" | "constraint";

/** Reads a map such as `{Person: ['name', ['city', 'age']]}`. */
function wantedIn(description: Value): Wanted[] {
  const all = [...((description ?? []) as ValueMap)].flatMap(([label, items]) => {
    const refuse = (): never => {
      throw badArgument(`${label} must map to a list of property names or of lists of them`);
    };
    return (isList(items) ? items : refuse()).map((item): Wanted => {
      const properties = isList(item) ? item : [item];
      const isValid = properties.length > 0 && properties.every((one) => typeof one === "string");
      return isValid ? { label, properties, isList: isList(item) } : refuse();
    });
  });
  return [...new Map(all.map((one) => [JSON.stringify(one), one])).values()];
}

const constraintType = ({ isList }: Wanted) => (isList ? "NODE_KEY" : "UNIQUENESS");

function satisfies(rule: CatalogRow, kind: Kind, wanted: Wanted): boolean {
  const isSame = (a: readonly string[], b: readonly string[]) =>
    JSON.stringify(a) === JSON.stringify(b);
  return (
    isSame(namesIn(rule.labelsOrTypes), [wanted.label]) &&
    isSame(namesIn(rule.properties), wanted.properties) &&
    // An index of any type counts. A constraint must guarantee what was asked for.
    (kind === "index" || rule.type === "NODE_KEY" || rule.type === constraintType(wanted))
  );
}

function createCommand(kind: Kind, wanted: Wanted): SchemaCommand {
  const { label, properties } = wanted;
  const common = { entity: "node", properties, ifNotExists: false } as const;
  return kind === "index"
    ? { kind: "create-index", type: "RANGE", labels: [label], ...common }
    : { kind: "create-constraint", type: constraintType(wanted), label, ...common };
}

function resultRow(label: Value, properties: readonly string[], unique: boolean, action: string) {
  return [
    label,
    properties.length === 1 ? (properties[0] as string) : null,
    properties,
    unique,
    action,
  ];
}

/** The commands that reconcile one kind of rule, and a result row for each rule. */
function reconcile(
  kind: Kind,
  existing: readonly CatalogRow[],
  wanted: readonly Wanted[],
  dropsOthers: boolean,
) {
  const [drops, rows]: [SchemaCommand[], Value[][]] = [[], []];
  for (const rule of existing) {
    const isKept = !dropsOthers || wanted.some((one) => satisfies(rule, kind, one));
    if (!isKept) drops.push({ kind: `drop-${kind}`, name: rule.name as string, ifExists: false });
    const unique = kind === "constraint" && /(UNIQUENESS|KEY)$/.test(rule.type as string);
    const [label = null] = namesIn(rule.labelsOrTypes);
    rows.push(resultRow(label, namesIn(rule.properties), unique, isKept ? "KEPT" : "DROPPED"));
  }
  const missing = wanted.filter((one) => !existing.some((rule) => satisfies(rule, kind, one)));
  for (const { label, properties } of missing)
    rows.push(resultRow(label, properties, kind === "constraint", "CREATED"));
  return { drops, creations: missing.map((one) => createCommand(kind, one)), rows };
}

/** As in APOC, the description cannot express the other indexes, so they are never dropped. */
const isManaged = ({ type, owningConstraint, labelsOrTypes }: CatalogRow): boolean =>
  type !== "VECTOR" && !owningConstraint && namesIn(labelsOrTypes).length === 1;

export const SCHEMA_ASSERT: Procedure = {
  name: "apoc.schema.assert",
  description: "Creates the described indexes and constraints, and drops the others.",
  arguments: [
    ...fields({ indexes: "MAP", constraints: "MAP" }),
    { name: "dropExisting", type: "BOOLEAN", default: true },
  ],
  columns: fields({
    label: "ANY",
    key: "STRING?",
    keys: "LIST<STRING>",
    unique: "BOOLEAN",
    action: "STRING",
  }),
  mode: "schema",
  call([indexes = null, constraints = null, drops], { catalog, changeSchema }) {
    if (drops === null) throw badArgument("dropExisting must be true or false");
    const managed = catalog?.indexes?.().filter(isManaged) ?? [];
    const changes = [
      reconcile("index", managed, wantedIn(indexes), drops === true),
      reconcile(
        "constraint",
        catalog?.constraints?.() ?? [],
        wantedIn(constraints),
        drops === true,
      ),
    ];
    // Drops come first, because an index may replace a constraint on the same properties.
    for (const step of ["drops", "creations"] as const)
      for (const command of changes.flatMap((change) => change[step])) changeSchema?.(command);
    return changes.flatMap(({ rows }) => rows);
  },
};
