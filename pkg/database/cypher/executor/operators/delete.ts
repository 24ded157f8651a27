import type { EntityKind, Key } from "../../../../storage/keyed-graph.ts";
import { EdgeValue, NodeValue, PathValue, type Value } from "../../../../storage/values/index.ts";
import { wrongType } from "../../failures.ts";
import { Neighbors } from "../../graph/neighbors.ts";
import type { StepOf } from "../../planner/plan.ts";
import { isEntity } from "../../planner/seeks.ts";
import type { Compiler, Live } from "../compiler.ts";
import { drain, generated, type Operator, PAUSE, type Pauses } from "../cursor.ts";
import { Reservation } from "../memory.ts";
import { RowBuffer } from "../row-buffer.ts";
import type { ExecutionState } from "../state.ts";
import { ALL_RELATIONSHIPS, deleteEntity, entryOf } from "../writes.ts";
import { KEY_BYTES } from "./key-scan.ts";

/** The entities that one DELETE names. All rows are evaluated before the first is deleted. */
class Targets {
  readonly keys = { node: new Set<Key>(), edge: new Set<Key>() };
  readonly memory: Reservation;
  readonly #run: ExecutionState;
  #unwritten = 0;

  constructor(run: ExecutionState) {
    this.#run = run;
    this.memory = new Reservation(run.memory);
  }

  add(kind: EntityKind, key: Key | undefined): void {
    if (key === undefined || this.keys[kind].has(key)) return;
    this.keys[kind].add(key);
    this.memory.grow(KEY_BYTES);
    if (!this.#run.writeSet[kind === "node" ? "nodes" : "edges"].byKey.has(key))
      this.#run.checkChanges(0, ++this.#unwritten);
  }

  /** A path stands for everything in it. */
  addValue(value: Value, at: number): void {
    if (value instanceof NodeValue || value instanceof EdgeValue)
      this.add(value.kind, this.#run.graph.keyOf(value));
    else if (value instanceof PathValue)
      for (const one of [...value.nodes, ...value.edges]) this.addValue(one, at);
    else throw wrongType("Node, Relationship or Path", value, at);
  }
}

export function compileDelete(
  { items, isDetach }: StepOf<"delete">,
  c: Compiler,
  live: Live,
): Operator {
  const compiled = items.map(({ value, at }) => ({
    stored: c.stored(value),
    kind: isEntity(value) ? value.holds : undefined,
    at,
  }));
  const saved = live.after();
  return generated(function* (input, run) {
    const [rows, targets] = [new RowBuffer(saved, run), new Targets(run)];
    try {
      yield* drain(input, () => {
        for (const { stored, kind, at } of compiled) {
          const held = stored(run.row, run);
          if (held === null) continue;
          if (kind === undefined) targets.addValue(held, at);
          else targets.add(kind, held as Key);
        }
        rows.push();
      });
      if (isDetach) yield* addRelationships(targets, run);
      for (const kind of ["edge", "node"] as const) {
        for (const key of targets.keys[kind]) {
          if (run.isDue()) yield PAUSE;
          const entry = entryOf(kind, key, run);
          if (entry !== undefined) deleteEntity(entry, run);
          if (entry !== undefined && kind === "node" && !isDetach) run.deletedNodes.push(key);
        }
      }
      yield* rows.replay();
    } finally {
      rows.clear();
      targets.memory.release();
    }
  });
}

function* addRelationships(targets: Targets, run: ExecutionState): Pauses {
  const neighbors = new Neighbors(run.writeSet, ALL_RELATIONSHIPS);
  for (const node of targets.keys.node) {
    if (run.isDue()) yield PAUSE;
    for (neighbors.start(node); neighbors.next();) {
      targets.add("edge", neighbors.edge);
      if (run.isDue()) yield PAUSE;
    }
  }
}
