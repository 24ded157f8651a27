import { isDeepStrictEqual } from "node:util";
import type { Conflict } from "../../../pkg/storage/crdt/conflicts/conflict.ts";
import { graphModel } from "../../../pkg/storage/sqlite/graph/graph-model.ts";
import {
  EXCEPTIONS,
  type Exception,
  type Executed,
  type History,
  isAmong,
  type Places,
  placesOfConflict,
  placesOfException,
  withAttached,
  withDerived,
} from "./exceptions.ts";
import { differences, type Facts, factsOf } from "./facts.ts";
import { describeProgram, generateProgram, type Program } from "./program.ts";
import { exchange, openRegions, type Region } from "./region.ts";
import { type PlantedBug, Replica } from "./replica.ts";
import { runProgram } from "./run-program.ts";
import { SETUP } from "./statements.ts";

/** `listed`: equal to a serial order apart from what the listed conflicts account for. */
export type Verdict = "serial" | "listed" | Exception;

export class Violation extends Error {}

/** Judges what regions make of a program by executing its statements on a single node without a CRDT. */
export class SerialOracle {
  readonly #single = new Replica(graphModel);
  readonly #deployments = new Map<string, readonly Region[]>();

  constructor() {
    for (const request of SETUP) this.#single.execute(request);
  }

  /** @throws Violation */
  check(seed: number, bug: PlantedBug = {}): Verdict {
    const program = generateProgram(seed);
    const regions = this.#regionsFor(program);
    try {
      return tentatively(regions, () =>
        this.#judge(program, regions, runProgram(program, regions, bug)),
      );
    } catch (error) {
      (error as Error).message += `\nseed ${seed}: ${describeProgram(program)}`;
      throw error;
    }
  }

  close(): void {
    for (const one of [this.#single, ...[...this.#deployments.values()].flat()])
      one.connection.close();
  }

  #judge(program: Program, regions: readonly Region[], history: History): Verdict {
    const { facts, open, ended } = converged(regions);
    const conflicts = [...open, ...ended];
    if (program.kind === "commuting" && conflicts.length > 0)
      throw new Violation(`commuting writes list ${conflicts[0]?.id}`);
    const verdict = this.#compare(facts, conflicts, history);
    if (program.kind === "commuting" && verdict !== "serial")
      throw new Violation(`commuting writes need ${verdict}`);
    if (program.strategy === "manual" && open.length > 0)
      tentatively(regions, () => checkStaysOpen(regions, open));
    if (program.kind === "pair" && open.length > 0) this.#checkSides(regions, open, history);
    return verdict;
  }

  #compare(facts: Facts, conflicts: readonly Conflict[], history: History): Verdict {
    let excused: Places = withDerived(
      conflicts.flatMap((one) => placesOfConflict(one, history)),
      history,
    );
    const rest = (differing: Places): Places => differing.filter((fact) => !isAmong(fact, excused));
    const tried: Places[] = [];
    for (const order of causalOrders(history.executed)) {
      const differing = differences(facts, this.#serial(order));
      if (rest(differing).length === 0) return conflicts.length === 0 ? "serial" : "listed";
      tried.push(differing);
    }
    for (const name of Object.keys(EXCEPTIONS) as Exception[]) {
      let places = placesOfException(name, history);
      // Each of these fields must still have the value of some serial order.
      if (name === "mixed order")
        places = places.filter((fact) => tried.some((one) => !one.includes(fact)));
      excused = withDerived([...excused, ...places], history);
      if (tried.some((differing) => rest(differing).length === 0)) return name;
    }
    const [closest = []] = tried.map(rest).sort((a, b) => a.length - b.length);
    const listed = conflicts.map(({ id }) => id).join(" ") || "none";
    throw new Violation(`no serial order gives ${show(closest, facts)}; conflicts: ${listed}`);
  }

  /** One resolution must leave the entity and its relationships as if that side ran last or alone. */
  #checkSides(regions: readonly Region[], open: readonly Conflict[], history: History): void {
    const [first, second] = history.executed as [Executed, Executed];
    const conflict = open[0] as Conflict;
    // Keeping a side cannot run ON MATCH, recompute a value or undo a consumption.
    if (conflict.field === "consumed") return;
    if (first.statement.merges || first.statement.reads || second.statement.reads) return;
    const places = withAttached([history.subjects.get(conflict.key) as string], history);
    for (const [at, kept] of [first, second].entries()) {
      const other = kept === first ? second : first;
      const { facts, open: left } = tentatively(regions, () => {
        regions.at(-1)?.resolve(conflict, (regions[at] as Region).name);
        exchange(regions);
        return converged(regions);
      });
      if (left.some(({ key }) => key === conflict.key))
        throw new Violation(`${left[0]?.id} is still open`);
      const alone = this.#serial([kept]);
      const last = this.#serial([other, kept]);
      const isDeletion = conflict.field === "life";
      const alsoDeleted = withAttached(
        other.statement.deletes?.filter((node) => !places.includes(node)),
        history,
      );
      const wrong = differences(facts, alone).filter((fact) => {
        if (!isAmong(fact, places) || isAmong(fact, alsoDeleted)) return false;
        if (isDeletion) return true;
        // A fact names the endpoints of its edge, which the other side may have moved.
        const value = (all: Facts): string | undefined => all.get(fact)?.split("=")[1];
        if (!fact.endsWith("#") && value(facts) === value(alone)) return false;
        const isMerged =
          isAmong(fact, other.statement.increments ?? []) ||
          !isAmong(fact, kept.statement.assigns ?? []);
        return (
          facts.get(fact) !== last.get(fact) &&
          !(isMerged && facts.get(fact) === this.#serial([kept, other]).get(fact))
        );
      });
      if (wrong.length > 0)
        throw new Violation(`keeping side ${at} of ${conflict.id} gives ${show(wrong, facts)}`);
    }
  }

  #serial(order: readonly Executed[]): Facts {
    return this.#single.tentatively(() => {
      for (const { statement } of order) this.#single.execute(statement);
      return factsOf(this.#single);
    });
  }

  #regionsFor({ strategy, skewsMs }: Program): readonly Region[] {
    const name = `${strategy} ${skewsMs.length}`;
    const known = this.#deployments.get(name);
    if (known !== undefined) return known;
    const regions = openRegions(skewsMs.length, strategy);
    for (const request of SETUP) {
      regions[0]?.execute(request);
      exchange(regions, true);
    }
    for (const region of regions) region.collect();
    this.#deployments.set(name, regions);
    return regions;
  }
}

function* causalOrders(left: readonly Executed[]): Generator<readonly Executed[]> {
  if (left.length === 0) yield [];
  for (const next of left) {
    if (left.some((other) => next.after.has(other))) continue;
    for (const order of causalOrders(left.filter((other) => other !== next)))
      yield [next, ...order];
  }
}

interface Outcome {
  readonly facts: Facts;
  readonly open: readonly Conflict[];
  readonly ended: readonly Conflict[];
}

export function converged(regions: readonly Region[]): Outcome {
  const [first, ...others] = regions.map((region) => ({
    facts: factsOf(region),
    open: region.conflicts().toSorted((a, b) => (a.id < b.id ? -1 : 1)),
    ended: region.meta.closed.map(({ conflict }) => conflict),
  }));
  if (first === undefined || !others.every((other) => isDeepStrictEqual(other, first)))
    throw new Violation("the regions diverge");
  return first;
}

function checkStaysOpen(regions: readonly Region[], open: readonly Conflict[]): void {
  regions[0]?.execute({
    cypher: "MATCH (n) OPTIONAL MATCH (n)-[e]->() SET n.unrelated = 1, e.unrelated = 1",
  });
  exchange(regions);
  const ids = new Set(converged(regions).open.map(({ id }) => id));
  const closed = open.find(({ id }) => !ids.has(id));
  if (closed !== undefined) throw new Violation(`an unrelated write has closed ${closed.id}`);
}

function tentatively<T>([first, ...others]: readonly Region[], body: () => T): T {
  return first === undefined ? body() : first.tentatively(() => tentatively(others, body));
}

function show(places: Places, facts: Facts): string {
  return places.map((fact) => `${fact}: ${facts.get(fact) ?? "absent"}`).join(", ");
}
