import { covers, type Dot } from "../../../pkg/storage/crdt/merge/version-vector.ts";
import type { Operation } from "../../../pkg/storage/index.ts";
import type { Executed, History } from "./exceptions.ts";
import { subjectOf } from "./facts.ts";
import type { Program } from "./program.ts";
import { exchange, type Region } from "./region.ts";
import type { PlantedBug } from "./replica.ts";
import { SETUP, type Statement } from "./statements.ts";

const START_MS = 2_000_000;

/** Runs a program, and heals the partition at its end. */
export function runProgram(program: Program, regions: readonly Region[], bug: PlantedBug): History {
  const executed: (Executed & Dot)[] = [];
  const operations = SETUP.flatMap((request) =>
    "operations" in request ? request.operations : [],
  );
  let hasCollected = false;
  for (const [at, step] of program.steps.entries()) {
    for (const [index, one] of regions.entries())
      one.wallMs = START_MS + 10 * at + (program.skewsMs[index] as number);
    const region = regions[step.region] as Region;
    if (step.kind === "pull") region.pull(regions[step.from] as Region);
    if (step.kind === "heal") exchange(regions, true);
    if (step.kind === "restart") region.restart();
    if (step.kind === "collect") hasCollected = region.collect() || hasCollected;
    if (step.kind !== "write") continue;
    const { name: origin, meta } = region;
    const after = new Set(
      executed.filter((one) => one.origin === origin || covers(meta.have, one)),
    );
    const written = region.execute(step.statement, bug);
    operations.push(...written);
    const seq = (meta.have.get(origin) ?? 0) + 1;
    if (written.length > 0)
      executed.push({ statement: withMisses(step.statement, written), after, origin, seq });
  }
  exchange(regions);
  return { executed, hasCollected, ...namesOf(operations) };
}

function withMisses(statement: Statement, written: readonly Operation[]): Statement {
  const text = JSON.stringify(written);
  const misses = statement.increments?.filter((fact) => !text.includes(`"${fact.split(" ")[1]}"`));
  return { ...statement, misses: misses ?? [] };
}

function namesOf(operations: readonly Operation[]): Pick<History, "subjects" | "attached"> {
  const subjects = new Map<string, string>();
  const attached = new Map<string, readonly string[]>();
  for (const one of operations) {
    if (one.op === "put_node") subjects.set(`n:${one.id}`, subjectOf(one));
    if (one.op !== "put_edge") continue;
    subjects.set(`e:${one.id}`, subjectOf(one));
    const named = one.type === "HAS" ? ["HAS", "Cart", "HOLDS"] : [subjectOf(one)];
    for (const end of [one.from, one.to])
      attached.set(end, [...(attached.get(end) ?? []), ...named]);
  }
  return { subjects, attached };
}
