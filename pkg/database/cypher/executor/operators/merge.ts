import type { Key } from "../../../../storage/keyed-graph.ts";
import { runtimeError } from "../../errors.ts";
import type { EdgeEntry, MergeOrigin, NodeEntry } from "../../graph/entries.ts";
import type { Creation, StepOf } from "../../planner/plan.ts";
import type { Compiler, Live } from "../compiler.ts";
import { drain, type Operator, ROW } from "../cursor.ts";
import { eagerly, RowBuffer } from "../row-buffer.ts";
import type { ExecutionState } from "../state.ts";
import { entryOf } from "../writes.ts";
import { compileCreations } from "./create.ts";
import { compileUpdates } from "./update.ts";

export function compileMerge(step: StepOf<"merge">, c: Compiler, live: Live): Operator {
  const cursorOf = c.local(c.pipeline(step.match));
  const [hoist, create] = [c.assign(step.hoisted), compileCreations(step, c, true)];
  const [onCreate, onMatch] = [compileUpdates(step.onCreate, c), compileUpdates(step.onMatch, c)];
  const [checkBefore, checkAfter] = [
    compileNullChecks(step, false, c),
    compileNullChecks(step, true, c),
  ];
  return eagerly(live, function* (run) {
    const { row } = run;
    const cursor = cursorOf(run);
    const matches = new RowBuffer(step.match.outputs, run);
    hoist(row, run);
    checkBefore(run);
    try {
      cursor.open();
      yield* drain(cursor, () => matches.push());
      for (let at = 0; at < matches.count; at += 1) {
        matches.restore(at);
        onMatch(run);
        yield ROW;
      }
      if (matches.count > 0) return;
    } finally {
      matches.clear();
    }
    create(row, run);
    checkAfter(run);
    const { recordsIntents } = run.context;
    if (recordsIntents) recordOrigins(step, run);
    onCreate(run);
    if (recordsIntents && step.branching !== "none") recordBranch(step, run);
    yield ROW;
  });
}

const UNWRITTEN: Pick<MergeOrigin, "initial" | "computed"> = {
  initial: new Map(),
  computed: new Set(),
};

function createdEntry({ kind, variable }: Creation, run: ExecutionState): NodeEntry | EdgeEntry {
  return entryOf(kind, run.row[variable.slot] as Key, run) as NodeEntry | EdgeEntry;
}

function recordOrigins({ entities }: StepOf<"merge">, run: ExecutionState): void {
  for (const creation of entities) {
    const entry = createdEntry(creation, run);
    const isUndirected = creation.kind === "edge" && creation.isUndirected;
    const origin = { ...UNWRITTEN, pattern: entry.value.properties, isUndirected };
    run.writeSet.annotate(entry, { origin });
  }
}

/** Records what ON CREATE wrote on the entity with the lowest id, so that a pattern has one conflict. */
function recordBranch({ entities, branching }: StepOf<"merge">, run: ExecutionState): void {
  const entries = entities
    .map((creation) => createdEntry(creation, run))
    .sort((a, b) => (a.value.id < b.value.id ? -1 : 1));
  const onCreate = entries.flatMap((entry) => {
    const labels = "labels" in entry ? [...entry.labels.keys()].map((label) => `:${label}`) : [];
    return [...labels, ...entry.patch.keys()].sort();
  });
  const first = entries[0] as NodeEntry | EdgeEntry;
  const once = branching === "once" || undefined;
  run.writeSet.annotate(first, {
    origin: { ...(first.origin as MergeOrigin), onCreate, once },
  });
}

/** Null equals nothing, so MERGE would create its pattern again and again. */
function compileNullChecks(
  { nullChecks }: StepOf<"merge">,
  isAfterCreation: boolean,
  c: Compiler,
): (run: ExecutionState) => void {
  const checks = nullChecks.filter((check) => check.isAfterCreation === isAfterCreation);
  const values = checks.map(({ value }) => c.expression(value));
  return (run) => {
    const failed = checks[values.findIndex((evaluate) => evaluate(run.row, run) === null)];
    if (failed === undefined) return;
    const message = `Cannot merge because the property ${failed.key} is null: null equals nothing${failed.hint}`;
    throw runtimeError("SemanticError", "MergeReadOwnWrites", message, failed.at);
  };
}
