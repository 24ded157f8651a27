import type { Logger } from "../runtime/index.ts";
import type { AnyDefinition } from "./application-state.ts";
import { atVersion, FIRST_VERSION } from "./at-version.ts";
import { type Fields, isObject, kindOf } from "./capture/containers.ts";
import type { MachineState } from "./machine-state.ts";

type Path = readonly string[];

/** The search is breadth-first, so only the deepest fields of a large initial state are left out. */
const FIELDS_MAX = 1_000;
const NAMED_MAX = 10;

const isRecord = (value: unknown): value is Fields => isObject(value) && kindOf(value) === "record";
const nameOf = (path: Path): string => path.join(".");

/**
 * SM-28: finds the fields of `initial()` that a stored state lacks. A snapshot lists those that
 * commands have removed, so that only a change of the definition is reported.
 */
export class InitialFields<State extends object> {
  /** Names the missing fields and the remedy; undefined if there are none. */
  defect: string | undefined;
  readonly #definition: AnyDefinition<State>;
  readonly #logger: Logger;
  #paths: readonly Path[] | undefined;
  #missing: readonly Path[] = [];

  constructor(definition: AnyDefinition<State>, logger: Logger) {
    this.#definition = definition;
    this.#logger = logger;
  }

  /** Call with a state that was read from a snapshot. */
  onLoaded(state: MachineState<State>): void {
    this.#missing = this.#lackedBy(state).filter(
      (path) => !state.removedFields.includes(nameOf(path)),
    );
    this.review(state);
  }

  /** Reports the fields that are still missing, unless a pending migration may supply them. */
  review({ application, format }: MachineState<State>): void {
    const { version, newestVersion } = format;
    const before = this.defect;
    this.defect = undefined;
    this.#missing = this.#missing.filter((path) => lacks(application.value, path));
    if (this.#missing.length === 0 || (version < newestVersion && this.#definition.migrate)) return;
    const expected = new Set(this.#pathsAt(version).map(nameOf));
    this.#missing = this.#missing.filter((path) => expected.has(nameOf(path)));
    if (this.#missing.length === 0) return;
    const fields = this.#missing.slice(0, NAMED_MAX).map(nameOf).join(", ");
    this.defect = `the stored state lacks fields of initial(): ${fields}. initial() does not change stored data; set version: ${newestVersion + 1} and assign them in migrate(state, version), or remove them from initial()`;
    if (this.defect !== before)
      this.#logger.log("error", "state_field_missing", `Commands are refused: ${this.defect}`, {
        fields,
      });
  }

  /** The fields that a snapshot of the state lists as removed. */
  removedFrom(state: MachineState<State>): readonly string[] {
    return this.#lackedBy(state)
      .filter((path) => !this.#missing.includes(path))
      .map(nameOf);
  }

  #lackedBy({ application }: MachineState<State>): readonly Path[] {
    this.#paths ??= this.#pathsAt(FIRST_VERSION);
    return this.#paths.filter((path) => lacks(application.value, path));
  }

  #pathsAt(version: number): readonly Path[] {
    try {
      return pathsOf(atVersion(this.#definition, version).initial());
    } catch {
      // A node with a snapshot does not need `initial()`, so its failure must not stop the node.
      return [];
    }
  }
}

function pathsOf(initial: object): readonly Path[] {
  const found: (readonly [Path, unknown])[] = [[[], initial]];
  for (const [path, value] of found)
    for (const [key, child] of isRecord(value) ? Object.entries(value) : [])
      if (hasValue(child) && found.length <= FIELDS_MAX) found.push([[...path, key], child]);
  return found.slice(1).map(([path]) => path);
}

/** Arithmetic on a missing field leaves NaN. */
const hasValue = (value: unknown): boolean => value !== undefined && !Number.isNaN(value);

function lacks(state: object, path: Path): boolean {
  let parent: unknown = state;
  for (const key of path.slice(0, -1)) parent = Object(parent)[key];
  const key = path.at(-1) as string;
  return isRecord(parent) && (!(key in parent) || Number.isNaN(parent[key]));
}
