import { UndefinedVariable } from "../errors.ts";
import { suggest } from "../nearest.ts";
import type { Notice } from "../notices.ts";
import type { Holds, Variable } from "../planner/plan.ts";
import type { StaticType } from "../types.ts";

/** Allocates the slots of a statement's row. */
export class Frame {
  width = 0;
  /** Constructs that Neo4j rejects, and that run here with a notification. */
  readonly warnings: (Pick<Notice, "kind" | "subject"> & { readonly at: number })[] = [];
  /**
   * Where the latest LOAD CSV records the origin of a row. These variables have no name in any scope,
   * so they outlive WITH. An aggregation ends them.
   */
  csvPosition: Readonly<Record<"file" | "linenumber", Variable>> | undefined;
  /** For each variable that a MERGE introduces, the number of slots before that MERGE. */
  readonly widthBeforeMerge = new Map<Variable, number>();

  variable(name: string, type: StaticType, holds: Holds = "value"): Variable {
    this.width += 1;
    return { kind: "variable", name, slot: this.width - 1, holds, type };
  }
}

/** Outer variables that are constants of a subquery: no projection inside it drops them. */
export type Imports = ReadonlyMap<string, Variable>;

const NO_IMPORTS: Imports = new Map();

/** The variables that can be seen at one place of the query. */
export class Scope {
  readonly frame: Frame;
  readonly imports: Imports;
  readonly #bindings: Map<string, Variable>;
  /** Imports that the last projection did not list. */
  readonly #carried = new Set<string>();

  constructor(frame: Frame, imports: Imports = NO_IMPORTS) {
    this.frame = frame;
    this.imports = imports;
    this.#bindings = new Map(imports);
  }

  get names(): readonly string[] {
    return [...this.#bindings.keys()];
  }

  /** For variables of an inner expression: they share the row and are forgotten afterwards. */
  inner(): Scope {
    const inner = new Scope(this.frame, this.imports);
    inner.#bindings.clear();
    for (const [name, binding] of this.#bindings) inner.#bindings.set(name, binding);
    for (const name of this.#carried) inner.#carried.add(name);
    return inner;
  }

  /** The scope of a subquery that imports every variable. */
  importingAll(): Scope {
    return new Scope(this.frame, new Map(this.#bindings));
  }

  /** The scope after a projection, before its items are declared. */
  projected(): Scope {
    const after = new Scope(this.frame, this.imports);
    for (const name of this.imports.keys()) after.#carried.add(name);
    return after;
  }

  /** Adds the items of a projection; its names win. */
  adopt(after: Scope): this {
    for (const [name, binding] of after.#bindings) {
      if (after.isDeclared(name)) this.alias(name, binding);
    }
    return this;
  }

  isImport(name: string): boolean {
    return this.imports.has(name) && this.imports.get(name) === this.#bindings.get(name);
  }

  /** Whether declaring the name is an error. An import that a projection omitted may be shadowed. */
  isDeclared(name: string): boolean {
    return this.#bindings.has(name) && !this.#carried.has(name);
  }

  has(name: string): boolean {
    return this.#bindings.has(name);
  }

  peek(name: string): Variable | undefined {
    return this.#bindings.get(name);
  }

  /** @throws CypherError `UndefinedVariable` */
  use(name: string, at: number): Variable {
    const binding = this.#bindings.get(name);
    if (binding === undefined) {
      const hint = suggest(
        name,
        this.names.filter((known) => !known.startsWith(" ")),
      );
      throw new UndefinedVariable(name, hint, at);
    }
    return binding;
  }

  /** Hides an outer variable of the same name. */
  declare(name: string, type: StaticType, holds: Holds = "value"): Variable {
    const binding = this.frame.variable(name, type, holds);
    this.alias(name, binding);
    return binding;
  }

  /** The same value seen under another name. */
  alias(name: string, binding: Variable): void {
    this.#bindings.set(name, binding);
    this.#carried.delete(name);
  }
}
