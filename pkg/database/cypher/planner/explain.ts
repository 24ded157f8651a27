import type { SearchIndex } from "../../../storage/keyed-graph.ts";
import { describe, describeConnection, describeLabels, nameOf, operand } from "./describe.ts";
import type { AggregateCall, Assignment, Pipeline, Step, Update, Variable } from "./plan.ts";
import { transform, variablesIn } from "./traversal.ts";

/** One operator of a plan as EXPLAIN and PROFILE show it, under Neo4j's name for it. */
export interface PlanStep {
  readonly operator: string;
  readonly details: string;
  /** The variables that it and its input bind. */
  readonly identifiers: readonly string[];
  readonly estimatedRows: number;
  /** Under PROFILE, the rows that it produced. */
  readonly rows?: number;
  /** Under PROFILE, the entities that it found and its reads of their labels and properties. */
  readonly dbHits?: number;
  /** Its input, then the plans that it runs for each row. */
  readonly children: readonly PlanStep[];
}

/** The rows that each step has produced; undefined unless the statement is profiled. */
export type Profile =
  ReadonlyMap<Step, { readonly rows: number; readonly dbHits: number }> | undefined;

/** Steps that read no input row, except to evaluate their arguments. */
const LEAVES: ReadonlySet<Step["op"]> = new Set([
  "node-scan",
  "relationship-scan",
  "index-seek",
  "index-range",
  "id-seek",
  "dynamic-seek",
]);

export function explain(plan: Pipeline, columns: readonly string[], profile: Profile): PlanStep {
  const top = explainPipeline(plan, profile);
  const isEmpty = columns.length === 0;
  const root = {
    details: columns.join(", "),
    identifiers: columns,
    ...countsOf(top),
    ...(isEmpty && profile && { rows: 0 }),
  };
  const children = isEmpty ? [{ ...root, operator: "EmptyResult", children: [top] }] : [top];
  return { ...root, operator: "ProduceResults", children };
}

const countsOf = ({
  estimatedRows,
  rows,
}: Pick<PlanStep, "estimatedRows" | "rows">): Pick<PlanStep, "estimatedRows" | "rows"> =>
  rows === undefined ? { estimatedRows } : { estimatedRows, rows };

function explainPipeline({ steps }: Pipeline, profile: Profile): PlanStep {
  let top: PlanStep | undefined;
  const identifiers = new Set<string>();
  for (const step of steps) {
    const nested: Pipeline[] = [];
    const outline = transform(step, (part) =>
      part.kind === "pipeline" && nested.push(part) ? { ...part, steps: [] } : undefined,
    );
    for (const { name } of variablesIn(outline).values())
      if (/^[^ (]+$/.test(name)) identifiers.add(name);
    const [operator, details] = describeStep(step);
    const own = {
      identifiers: [...identifiers],
      ...countsOf({
        estimatedRows: step.estimatedRows ?? 1,
        ...(profile && { rows: profile.get(step)?.rows ?? 0 }),
      }),
    };
    const hits = profile && { dbHits: profile.get(step)?.dbHits ?? 0 };
    const inner = nested.map((one) => explainPipeline(one, profile));
    if (top !== undefined && LEAVES.has(step.op)) {
      const children = [top, { operator, details, ...own, ...hits, children: inner }];
      top = {
        operator: isCorrelated(step) ? "Apply" : "CartesianProduct",
        details: "",
        ...own,
        children,
      };
    } else
      top = {
        operator,
        details,
        ...own,
        ...hits,
        children: top === undefined ? inner : [top, ...inner],
      };
  }
  return (
    top ?? { operator: "Argument", details: "", identifiers: [], estimatedRows: 1, children: [] }
  );
}

const isCorrelated = (step: Step): boolean => "variable" in step && variablesIn(step).size > 1;

const list = <T>(items: readonly T[], show: (item: T) => string): string =>
  items.map(show).join(", ");

function describeStep(step: Step): readonly [operator: string, details: string] {
  const assigned = ({ variable, value }: Assignment): string =>
    describe(value) === nameOf(variable)
      ? nameOf(variable)
      : `${describe(value)} AS ${nameOf(variable)}`;
  switch (step.op) {
    case "filter":
      return ["Filter", step.predicates.map(operand).join(" AND ")];
    case "projection":
      return ["Projection", list(step.assignments, assigned)];
    case "unwind":
      return ["Unwind", assigned({ variable: step.variable, value: step.list })];
    case "distinct":
      return ["Distinct", list(step.keys, nameOf)];
    case "aggregation": {
      const call = ({ name, isDistinct, value }: AggregateCall): string =>
        `${name}(${isDistinct ? "DISTINCT " : ""}${value ? describe(value) : "*"})`;
      return ["EagerAggregation", [...step.keys.map(assigned), ...step.calls.map(call)].join(", ")];
    }
    case "sort":
      return [
        step.presortedBy !== undefined ? "PartialTop" : step.top ? "Top" : "Sort",
        list(step.keys, (key) => `${describe(key.value)} ${key.isDescending ? "DESC" : "ASC"}`),
      ];
    case "limit": {
      const counts = [step.skip, step.limit].flatMap((one) =>
        one ? `${one.clause} ${describe(one.value)}` : [],
      );
      return [
        step.limit === undefined ? "Skip" : step.isExhaustive ? "ExhaustiveLimit" : "Limit",
        counts.join(" "),
      ];
    }
    case "count-store":
      return [
        step.entity === "node" ? "NodeCountFromCountStore" : "RelationshipCountFromCountStore",
        step.names?.join("|") ?? "",
      ];
    case "apply":
      return [step.writes && step.results.length === 0 ? "SubqueryForeach" : "Apply", ""];
    case "transactions":
      return [
        step.results.length === 0 ? "TransactionForeach" : "TransactionApply",
        `IN TRANSACTIONS OF ${describe(step.size)} ROWS ON ERROR ${step.onError.toUpperCase()}`,
      ];
    case "procedure":
      return ["ProcedureCall", step.name];
    case "load-csv":
      return ["LoadCSV", nameOf(step.variable)];
    case "show":
      return [
        step.target === "TERMINATIONS"
          ? "TerminateTransactions"
          : `Show${step.target[0]}${step.target.slice(1).toLowerCase()}`,
        "",
      ];
    case "optional":
      return ["Optional", ""];
    case "union":
    case "disjunction":
      return ["Union", ""];
    case "race":
      return ["Race", ""];
    default:
      return describeWriteStep(step) ?? describePatternStep(step);
  }
}

function describeWriteStep(step: Step): readonly [operator: string, details: string] | undefined {
  switch (step.op) {
    case "create":
    case "merge":
      return [
        step.op === "create" ? "Create" : "Merge",
        list(step.entities, ({ variable }) => nameOf(variable)),
      ];
    case "update":
      return [updateName(step.updates), list(step.updates, describeUpdate)];
    case "delete":
      return [
        step.isDetach ? "DetachDelete" : "Delete",
        list(step.items, ({ value }) => describe(value)),
      ];
    case "foreach":
      return ["Foreach", describe(step.list)];
    default:
      return undefined;
  }
}

function describeUpdate(update: Update): string {
  const target = describe(update.target);
  if (update.kind !== "property") return target;
  return list(update.items, ({ key }) => (typeof key === "string" ? `${target}.${key}` : target));
}

function updateName([first, ...others]: readonly Update[]): string {
  if (first?.kind === "labels") return first.isAdded ? "SetLabels" : "RemoveLabels";
  if (first?.kind === "properties") return "SetPropertiesFromMap";
  return others.length > 0 || first?.items.length !== 1 ? "SetProperties" : "SetProperty";
}

function describePatternStep(step: Step): readonly [operator: string, details: string] {
  const entity =
    "variable" in step && step.variable.holds === "edge" ? "DirectedRelationship" : "Node";
  const indexed = (variable: Variable, { label, properties }: SearchIndex): string =>
    `${nameOf(variable)}:${label}(${properties.join(", ")})`;
  switch (step.op) {
    case "node-scan": {
      const { node, labels } = step;
      if (labels.length === 0) return ["AllNodesScan", nameOf(node)];
      return [
        labels.length > 1 ? "UnionNodeByLabelsScan" : "NodeByLabelScan",
        `${nameOf(node)}:${labels.join("|")}`,
      ];
    }
    case "relationship-scan": {
      const { direction, types } = step.relationship;
      const name =
        types === undefined
          ? "AllRelationshipsScan"
          : types.length > 1
            ? "UnionRelationshipTypesScan"
            : "RelationshipTypeScan";
      return [
        `${direction === "both" ? "Undirected" : "Directed"}${name}`,
        describeConnection(step.relationship),
      ];
    }
    case "index-seek": {
      const unique = step.seeks.every(({ index }) => index.isUnique) ? "Unique" : "";
      return [
        `${entity}${unique}IndexSeek`,
        step.seeks.map(({ index }) => indexed(step.variable, index)).join(" or "),
      ];
    }
    case "index-range": {
      const { index, bounds } = step.range;
      const name = `${entity}${index.isUnique ? "Unique" : ""}IndexSeek${bounds.length > 0 ? "ByRange" : ""}`;
      return [name, indexed(step.variable, index)];
    }
    case "dynamic-seek":
      return [
        step.variable.holds === "node" ? "DynamicLabelNodeLookup" : "DynamicRelationshipTypeLookup",
        `${nameOf(step.variable)}:${describeLabels(step.labels)}`,
      ];
    case "id-seek":
      return [
        `${entity}By${step.seek.by === "id" ? "" : "Element"}IdSeek`,
        `${nameOf(step.variable)} = ${describe(step.seek.value)}`,
      ];
    case "type-scan":
      return step.types === undefined
        ? ["AllRelationshipsScan", nameOf(step.edge)]
        : ["RelationshipTypeScan", `${nameOf(step.edge)}:${step.types.join("|")}`];
    default:
      return describeJoinStep(step);
  }
}

function describeJoinStep(step: Step): readonly [operator: string, details: string] {
  const mode = "isInto" in step && step.isInto ? "Into" : "All";
  switch (step.op) {
    case "hash-join":
      return [
        "ValueHashJoin",
        `${list(step.probeKeys, describe)} = ${list(step.buildKeys, describe)}`,
      ];
    case "endpoints":
      return ["ProjectEndpoints", describeConnection(step.relationship)];
    case "expand":
      return [`Expand(${mode})`, describeConnection(step.relationship, step.isForward)];
    case "intersect":
      return [
        "Expand(Intersect)",
        list([step.first, step.second], (hop) =>
          describeConnection(hop.relationship, hop.isForward),
        ),
      ];
    case "expand-count":
      return [
        "Expand(Count)",
        [
          describeConnection(step.relationship, step.isForward),
          ...step.predicates.map(operand),
        ].join(" AND "),
      ];
    case "var-expand":
      return [`VarLengthExpand(${mode})`, describeConnection(step.relationship, step.isForward)];
    case "pruning-expand":
      return [
        `VarLengthExpand(Pruning,BFS,${mode})`,
        describeConnection(step.relationship, step.isForward),
      ];
    case "repeat":
      return [
        step.repetition.isRepeatable ? "Repeat(Walk)" : "Repeat(Trail)",
        describeConnection(step.repetition, step.isForward),
      ];
    case "select-paths":
      return [`StatefulShortestPath(${mode})`, describeConnection(step.selection, step.isForward)];
    case "shortest-path":
      return ["ShortestPath", describeConnection(step.relationship)];
    default:
      throw new Error(`${step.op} is not planned`);
  }
}
