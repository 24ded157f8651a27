import { syntaxError } from "../errors.js";
import { suggest } from "../nearest.js";
import type { Notice } from "../notices.js";
import type { StaticType } from "./types.js";

/** How many slots the rows of one part of a query have; grows while it is compiled. */
export class Frame {
  width = 0;
  /** Constructs that Neo4j rejects, and that run here with a notification. */
  readonly warnings: (Pick<Notice, "kind" | "subject"> & { readonly at: number })[] = [];

  slot(): number {
    this.width += 1;
    return this.width - 1;
  }
}

export interface Binding {
  readonly name: string;
  readonly slot: number;
  readonly type: StaticType;
  /** Whether anything looks at it: what nobody does need not be fetched. */
  used: boolean;
}

/** Outer variables that are constants of a subquery: no projection inside it drops them. */
export type Imports = ReadonlyMap<string, Binding>;

const NO_IMPORTS: Imports = new Map();

/** The variables that can be seen at one place of the query. */
export class Scope {
  readonly #bindings: Map<string, Binding>;
  /** Imports that the last projection did not list. */
  readonly #carried = new Set<string>();

  constructor(
    readonly frame: Frame,
    readonly imports: Imports = NO_IMPORTS,
  ) {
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

  peek(name: string): Binding | undefined {
    return this.#bindings.get(name);
  }

  /** @throws CypherError `UndefinedVariable` */
  use(name: string, at: number): Binding {
    const binding = this.#bindings.get(name);
    if (binding === undefined) {
      const hint = suggest(
        name,
        this.names.filter((known) => !known.startsWith(" ")),
      );
      throw syntaxError("UndefinedVariable", `Variable \`${name}\` not defined${hint}`, at);
    }
    binding.used = true;
    return binding;
  }

  /** Hides an outer variable of the same name. */
  declare(name: string, type: StaticType): Binding {
    const binding = { name, slot: this.frame.slot(), type, used: false };
    this.alias(name, binding);
    return binding;
  }

  /** The same value seen under another name. */
  alias(name: string, binding: Binding): void {
    this.#bindings.set(name, binding);
    this.#carried.delete(name);
  }
}
