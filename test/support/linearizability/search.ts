import { invariant } from "../../../pkg/base/index.ts";
import { ABSENT, type Guarded, NONE } from "./guarded.ts";
import type { Problem } from "./problem.ts";
import { INITIAL_STATE, type RegisterState, step } from "./register.ts";

export interface SearchLimits {
  /** Maximum search steps. A step examines one pending operation. */
  readonly stepsMax: number;
  /** Maximum memoized dead-end configurations. */
  readonly deadEndsMax: number;
}

export interface SearchResult {
  readonly verdict: "linearizable" | "violation" | "undecided";
  readonly steps: number;
}

/**
 * A choice point at the return of an operation that is not yet linearized: the saved state and the
 * candidates tried.
 */
interface ChoicePoint {
  readonly position: number;
  readonly waiting: number;
  readonly state: RegisterState;
  readonly versionsPassed: number;
  readonly isUnobserved: boolean;
  readonly trailLength: number;
  pass: Pass;
  cursor: number;
}

/**
 * The order in which candidates are tried: the returning operation (0), writers of the value it
 * needs (1), other definite operations (2), other optional ones (3), none left (4). Optional ones
 * come last, because a dead end with more of them unused subsumes those with fewer.
 */
type Pass = 0 | 1 | 2 | 3 | 4;

/**
 * Searches depth-first for a linearization of one key's operations, with just-in-time
 * linearization: events are processed in order, and operations are linearized only when one
 * returns. A read-only operation is linearized as soon as it fits. Dead-end configurations are
 * memoized in full, not as hashes.
 */
export class Search {
  readonly #problem: Problem;
  readonly #limits: SearchLimits;
  readonly #linearized: Uint8Array;
  readonly #next: Int32Array;
  readonly #previous: Int32Array;
  readonly #readersLeft: Int32Array;
  /** The undo stack: `i` means that operation i was linearized, and `~i` that it was invoked. */
  readonly #trail: number[] = [];
  readonly #choices: ChoicePoint[] = [];
  /** By configuration: the sets of unused optional operations with which it was a dead end. */
  readonly #deadEnds = new Map<string, (readonly number[])[]>();
  #deadEndCount = 0;
  /** The sentinel of the circular list of operations that are invoked but not yet linearized. */
  readonly #sentinel: number;
  #state: RegisterState = INITIAL_STATE;
  #versionsPassed = 0;
  /** True if the last linearized operation was optional and nothing has observed its effect yet. */
  #isUnobserved = false;
  #position = 0;
  #steps = 0;

  constructor(problem: Problem, limits: SearchLimits) {
    const count = problem.operations.length;
    this.#problem = problem;
    this.#limits = limits;
    this.#linearized = new Uint8Array(count);
    this.#next = new Int32Array(count + 1);
    this.#previous = new Int32Array(count + 1);
    this.#sentinel = count;
    this.#next[count] = count;
    this.#previous[count] = count;
    this.#readersLeft = Int32Array.from(problem.readers);
  }

  /** Call once. */
  run(): SearchResult {
    while (this.#walk()) {
      this.#open();
      while (!this.#takeNext()) {
        const { stepsMax, deadEndsMax } = this.#limits;
        if (this.#steps > stepsMax || this.#deadEndCount > deadEndsMax)
          return this.#end("undecided");
        if (!this.#backtrack()) return this.#end("violation");
      }
      if (this.#steps > this.#limits.stepsMax) return this.#end("undecided");
    }
    return this.#end("linearizable");
  }

  #end(verdict: SearchResult["verdict"]): SearchResult {
    return { verdict, steps: this.#steps };
  }

  /**
   * Advances through the events.
   * @returns true at the return of an operation that is not yet linearized, false at the end of the
   * history
   */
  #walk(): boolean {
    const { events, operations } = this.#problem;
    for (; this.#position < events.length; this.#position += 1) {
      const event = events[this.#position]!;
      if (event < 0) {
        if (this.#linearized[~event] === 0) return true;
        continue;
      }
      this.#append(event);
      if (this.#isSatisfiedRead(operations[event]!)) this.#linearize(event);
    }
    return false;
  }

  #open(): void {
    const waiting = ~this.#problem.events[this.#position]!;
    this.#choices.push({
      position: this.#position,
      waiting,
      state: this.#state,
      versionsPassed: this.#versionsPassed,
      isUnobserved: this.#isUnobserved,
      trailLength: this.#trail.length,
      pass: this.#isHopeless(waiting) || this.#isDeadEnd() ? 4 : 0,
      cursor: this.#sentinel,
    });
  }

  /**
   * Whether the operation needs a value that is neither current nor written by any pending
   * operation.
   */
  #isHopeless(waiting: number): boolean {
    const { operations } = this.#problem;
    const { needValue, negated } = operations[waiting]!;
    if (needValue === NONE || negated || needValue === this.#state.value) return false;
    for (let i = this.#first(); i !== this.#sentinel; i = this.#after(i)) {
      if (operations[i]!.sets === needValue) return false;
    }
    return true;
  }

  /**
   * Linearizes the next candidate of the latest choice point.
   * @returns false if no candidate is left
   */
  #takeNext(): boolean {
    const choice = this.#choices.at(-1);
    invariant(choice !== undefined, "a candidate requires an open choice point");
    for (;;) {
      const candidate = this.#nextCandidate(choice);
      if (candidate === NONE) return false;
      const after = this.#tryStep(candidate);
      if (after === undefined) continue;
      this.#linearize(candidate);
      this.#state = after;
      this.#linearizeReadOnly();
      return true;
    }
  }

  #nextCandidate(choice: ChoicePoint): number {
    const { operations, twin } = this.#problem;
    const { waiting } = choice;
    if (choice.pass === 0) {
      choice.pass = 1;
      return waiting;
    }
    const wanted = operations[waiting]!.negated ? NONE : operations[waiting]!.needValue;
    while (choice.pass < 4) {
      choice.cursor = this.#after(choice.cursor);
      const candidate = choice.cursor;
      if (candidate === this.#sentinel) {
        choice.pass = (choice.pass + 1) as Pass;
        continue;
      }
      const { sets, optional } = operations[candidate]!;
      const pass = wanted !== NONE && sets === wanted ? 1 : optional ? 3 : 2;
      const earlierTwin = twin[candidate]!;
      const isSpare = earlierTwin !== NONE && this.#linearized[earlierTwin] === 0;
      if (candidate !== waiting && pass === choice.pass && !isSpare) return candidate;
    }
    return NONE;
  }

  /**
   * Abandons the latest choice point.
   * @returns whether an earlier one remains
   */
  #backtrack(): boolean {
    const choice = this.#choices.pop();
    invariant(choice !== undefined, "backtracking requires an open choice point");
    this.#rememberDeadEnd(choice);
    const before = this.#choices.at(-1);
    if (before === undefined) return false;
    this.#undoTo(before.trailLength);
    this.#state = before.state;
    this.#versionsPassed = before.versionsPassed;
    this.#isUnobserved = before.isUnobserved;
    this.#position = before.position;
    return true;
  }

  /**
   * The state after an operation, or undefined if the branch is pruned: it cannot succeed, or it is
   * equivalent to a branch without the preceding optional operation.
   */
  #tryStep(index: number): RegisterState | undefined {
    const { operations, byVersion } = this.#problem;
    const operation = operations[index]!;
    const after = step(this.#state, operation);
    if (after === undefined) return undefined;
    if (operation.optional && after === this.#state) return undefined;
    if (operation.sets === NONE) return after;
    if (this.#isUnobserved && isUnconditional(operation)) return undefined;
    if (operation.version > 0 && byVersion[this.#versionsPassed] !== index) return undefined;
    const upcoming = byVersion[this.#versionsPassed + (operation.version > 0 ? 1 : 0)];
    if (upcoming !== undefined && after.version >= operations[upcoming]!.version) return undefined;
    if (this.#leavesReadersBehind(operation) || this.#startsTooEarly(operation)) return undefined;
    return after;
  }

  /** A uniquely written value cannot be overwritten until all its readers are linearized. */
  #leavesReadersBehind(operation: Guarded): boolean {
    const { value } = this.#state;
    const own = operation.needValue === value && !operation.optional ? 1 : 0;
    return this.#problem.unique[value] === 1 && this.#readersLeft[value]! > own;
  }

  /** Whether a block that must precede this write's block has not been linearized yet. */
  #startsTooEarly({ sets, optional }: Guarded): boolean {
    const { blocks, blockOf, blockFrom } = this.#problem;
    const at = optional ? NONE : blockOf[sets]!;
    if (at === NONE) return false;
    const { lastInvoke } = blocks[at]!;
    for (let i = blockFrom[this.#position]!; i < blocks.length; i += 1) {
      const other = blocks[i]!;
      this.#steps += 1;
      if (other.firstReturn >= lastInvoke) return false;
      if (i !== at && this.#linearized[other.producer] === 0) return true;
    }
    return false;
  }

  #isSatisfiedRead(operation: Guarded): boolean {
    return operation.sets === NONE && step(this.#state, operation) === this.#state;
  }

  #linearizeReadOnly(): void {
    const { operations } = this.#problem;
    for (let i = this.#first(); i !== this.#sentinel; i = this.#after(i)) {
      if (this.#isSatisfiedRead(operations[i]!)) this.#linearize(i);
    }
  }

  #first(): number {
    return this.#after(this.#sentinel);
  }

  /** Counts every step through the list, so that the step limit bounds the time. */
  #after(index: number): number {
    this.#steps += 1;
    return this.#next[index]!;
  }

  #append(index: number): void {
    const last = this.#previous[this.#sentinel]!;
    this.#next[last] = index;
    this.#previous[index] = last;
    this.#next[index] = this.#sentinel;
    this.#previous[this.#sentinel] = index;
    this.#trail.push(~index);
  }

  #linearize(index: number): void {
    this.#unlink(index);
    this.#linearized[index] = 1;
    this.#trail.push(index);
    this.#countReader(index, -1);
    const { version, optional } = this.#problem.operations[index]!;
    this.#isUnobserved = optional;
    if (version > 0) this.#versionsPassed += 1;
  }

  #undoTo(trailLength: number): void {
    while (this.#trail.length > trailLength) {
      const undone = this.#trail.pop()!;
      if (undone < 0) {
        this.#unlink(~undone);
        continue;
      }
      this.#next[this.#previous[undone]!] = undone;
      this.#previous[this.#next[undone]!] = undone;
      this.#linearized[undone] = 0;
      this.#countReader(undone, 1);
    }
  }

  #unlink(index: number): void {
    this.#next[this.#previous[index]!] = this.#next[index]!;
    this.#previous[this.#next[index]!] = this.#previous[index]!;
  }

  #countReader(index: number, by: number): void {
    const { needValue, negated, optional } = this.#problem.operations[index]!;
    if (needValue > ABSENT && !negated && !optional) {
      this.#readersLeft[needValue] = this.#readersLeft[needValue]! + by;
    }
  }

  #isDeadEnd(): boolean {
    if (this.#deadEndCount === 0) return false;
    const known = this.#deadEnds.get(this.#configuration());
    if (known === undefined) return false;
    const spare = this.#unusedOptional();
    return known.some((more) => {
      this.#steps += more.length;
      return includesAll(more, spare);
    });
  }

  #rememberDeadEnd(choice: ChoicePoint): void {
    this.#undoTo(choice.trailLength);
    this.#state = choice.state;
    this.#position = choice.position;
    this.#isUnobserved = choice.isUnobserved;
    const configuration = this.#configuration();
    const known = this.#deadEnds.get(configuration);
    if (known === undefined) this.#deadEnds.set(configuration, [this.#unusedOptional()]);
    else known.push(this.#unusedOptional());
    this.#deadEndCount += 1;
  }

  /**
   * The memoization key: all state that affects the remaining search, except the unused optional
   * operations.
   */
  #configuration(): string {
    const { operations } = this.#problem;
    const { value, version, exact, not } = this.#state;
    const flags = (exact ? 1 : 0) + (this.#isUnobserved ? 2 : 0);
    let text = `${this.#position},${value},${version},${flags},${not.join(";")}:`;
    for (let i = this.#first(); i !== this.#sentinel; i = this.#after(i)) {
      if (!operations[i]!.optional) text += `${i},`;
    }
    return text;
  }

  /** The pending optional operations, in invocation order. */
  #unusedOptional(): number[] {
    const { operations } = this.#problem;
    const spare: number[] = [];
    for (let i = this.#first(); i !== this.#sentinel; i = this.#after(i)) {
      if (operations[i]!.optional) spare.push(i);
    }
    return spare;
  }
}

/** Subset test for two ascending lists. */
function includesAll(all: readonly number[], some: readonly number[]): boolean {
  let at = 0;
  for (const wanted of some) {
    while (at < all.length && all[at]! < wanted) at += 1;
    if (all[at] !== wanted) return false;
  }
  return true;
}

function isUnconditional({ needValue, needPresent, needVersion }: Guarded): boolean {
  return needValue === NONE && !needPresent && needVersion === 0;
}
