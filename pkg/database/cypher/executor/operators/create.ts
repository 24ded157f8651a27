import type { Key } from "../../../../storage/keyed-graph.ts";
import {
  EdgeValue,
  NodeValue,
  type Value,
  type ValueMap,
} from "../../../../storage/values/index.ts";
import { runtimeError } from "../../errors.ts";
import { noSingleType } from "../../failures.ts";
import { CreationColumns } from "../../graph/creation-columns.ts";
import type { Creation, Creations, StepOf, Variable } from "../../planner/plan.ts";
import type { Compiler, Live } from "../compiler.ts";
import { drain, generated, type Operator, PAUSE, ROW } from "../cursor.ts";
import { compileLabelList } from "../expressions/entities.ts";
import {
  describePattern,
  type EdgeContent,
  mergedId,
  type NodeContent,
  placeholderId,
} from "../merged-ids.ts";
import { checkedProperties, withoutNulls } from "../property-values.ts";
import { eagerly, RowBuffer } from "../row-buffer.ts";
import type { ExecutionState, Row } from "../state.ts";
import { appendEntity, createEdge, createNode } from "../writes.ts";

type Create = (row: Row, run: ExecutionState) => void;

interface Element {
  readonly creation: Creation;
  contentOf(
    row: Row,
    run: ExecutionState,
  ): NodeContent | (EdgeContent & Record<"source" | "target", Key>);
}

export function compileCreate(step: StepOf<"create">, c: Compiler, live: Live): Operator {
  const create = compileCreations(step, c, false);
  if (step.isColumnar) return columnar(create, step, live);
  return eagerly(
    live,
    function* (run) {
      create(run.row, run);
      yield ROW;
    },
    (run, rows) => run.checkChanges(rows * step.entities.length),
  );
}

/**
 * A CREATE whose entities nothing reads, so its input rows are also its result. They go to columns if
 * they are many, and the transaction has written nothing else.
 */
function columnar(create: Create, { entities }: Creations, live: Live): Operator {
  const variables = live.before();
  const entitiesPerRow = entities.length;
  const ends = new Set(
    entities.flatMap((one) => (one.kind === "edge" ? [one.from.slot, one.to.slot] : [])),
  );
  const end = variables.find(({ slot, holds }) => holds === "node" && ends.has(slot));
  return generated(function* (input, run) {
    const rows = new RowBuffer(variables, run);
    try {
      yield* drain(input, () => {
        rows.push();
        run.checkChanges(rows.count * entitiesPerRow);
        // Reads one id early, so that the pages which the input adds to the read cache have ids too.
        if (rows.count === 2 && end !== undefined && run.row[end.slot] !== null)
          run.graph.id("node", run.row[end.slot] as Key);
      });
      if (rows.count * entitiesPerRow >= run.columnarMin && run.writeSet.isClean)
        run.creations = new CreationColumns();
      for (let index = 0; index < rows.count; index += 1) {
        if (run.isDue()) yield PAUSE;
        rows.restore(index);
        create(run.row, run);
      }
      yield* rows.replay();
    } finally {
      rows.clear();
    }
  });
}

/** Creates the entities of a pattern, and binds their variables and its paths. */
export function compileCreations(
  { entities, paths }: Creations,
  c: Compiler,
  isMerge: boolean,
): Create {
  const elements = entities.map((creation) => ({
    creation,
    contentOf: creation.kind === "node" ? compileNode(creation, c) : compileEdge(creation, c),
  }));
  const setPaths = c.assign(paths);
  return (row, run) => {
    const places = isMerge ? placesOf(elements, row, run) : undefined;
    for (let at = 0; at < elements.length; at += 1) {
      const { creation, contentOf } = elements[at] as Element;
      const content = contentOf(row, run);
      const id =
        (isMerge && mergedId(content, places?.[at], run)) || run.context.newId(creation.kind);
      if (run.creations !== undefined) {
        row[creation.variable.slot] = appendEntity(id, content, run.creations, run);
        continue;
      }
      const { key, value } =
        "labels" in content
          ? createNode(id, content.labels, content.properties, run)
          : createEdge(edgeValue(id, content), content.source, content.target, run);
      if (isMerge) run.context.onMerge?.(value);
      row[creation.variable.slot] = key;
    }
    setPaths(row, run);
  };
}

/**
 * Describes a pattern of several new entities, from which their ids are derived. A property may refer
 * to an earlier entity of the pattern, so the entities are created under placeholders and rolled back.
 */
function placesOf(
  elements: readonly Element[],
  row: Row,
  run: ExecutionState,
): readonly string[] | undefined {
  const { context, writeSet } = run;
  if (elements.length < 2 || context.mergedId === undefined) return undefined;
  const mark = writeSet.mark();
  try {
    const contents = elements.map(({ creation, contentOf }, at) => {
      const content = contentOf(row, run);
      const id = placeholderId(at);
      const { key } =
        "labels" in content
          ? writeSet.createNode(id, content.labels, withoutNulls(content.properties))
          : writeSet.createEdge(edgeValue(id, content), content.source, content.target);
      row[creation.variable.slot] = key;
      return content;
    });
    return describePattern(contents);
  } finally {
    writeSet.undoTo(mark);
  }
}

function compileNode(node: Creation & { kind: "node" }, c: Compiler): Element["contentOf"] {
  const labelsOf = compileLabelList(node.labels, c);
  const propertiesOf = compileProperties(node, c);
  return (row, run) => ({ labels: labelsOf(row, run), properties: propertiesOf(row, run) });
}

function compileEdge(edge: Creation & { kind: "edge" }, c: Compiler): Element["contentOf"] {
  const { isUndirected, at } = edge;
  const typesOf = compileLabelList([edge.type], c);
  const propertiesOf = compileProperties(edge, c);
  return (row, run) => {
    const source = endKey(edge.from, at, run);
    const target = endKey(edge.to, at, run);
    const from = endId(source, run);
    const to = endId(target, run);
    const types = typesOf(row, run);
    const properties = propertiesOf(row, run);
    if (types.length !== 1) throw noSingleType(at);
    return { type: types[0] as string, from, to, source, target, properties, isUndirected };
  };
}

function endId(key: Key, { creations, graph }: ExecutionState): string {
  return creations !== undefined && key < 0 ? creations.nodes.ids[~key]! : graph.id("node", key);
}

function edgeValue(id: string, { type, from, to, properties }: EdgeContent): EdgeValue {
  return new EdgeValue(id, type, from, to, withoutNulls(properties));
}

const NOTHING: ValueMap = new Map();

function compileProperties(
  { properties, at }: Creation,
  c: Compiler,
): (row: Row, run: ExecutionState) => ValueMap {
  if (properties === undefined) return () => NOTHING;
  const evaluate = c.expression(properties);
  return (row, run) => checkedProperties(evaluate(row, run), at, run);
}

function endKey({ slot, holds }: Variable, at: number, { row, graph }: ExecutionState): Key {
  const held = row[slot] as Value;
  const key =
    holds === "node"
      ? ((held as Key | null) ?? undefined)
      : held instanceof NodeValue
        ? graph.keyOf(held)
        : undefined;
  if (key !== undefined && !graph.isDeleted("node", key)) return key;
  const message = `Cannot create the relationship: one of its nodes is ${held === null ? "null" : "deleted"}`;
  throw runtimeError("EntityNotFound", "DeletedEntityAccess", message, at);
}
