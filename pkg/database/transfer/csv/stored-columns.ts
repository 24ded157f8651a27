import type { JsonValue } from "../../../base/index.ts";
import { declaredKeys } from "../import/entity-key.ts";
import type { EntityKind } from "../import/graph-input.ts";
import type { ImportRun } from "../import/import-run.ts";
import { type Examples, readExamples } from "../import/stored-types.ts";
import { isNumeric, typeOf, type ValueType } from "../import/untyped-values.ts";
import { overridesOf } from "./column-survey.ts";
import type { HeaderColumn } from "./graph-header.ts";
import type { Fields } from "./header-line.ts";
import { StoredColumn, type StoredColumnOptions } from "./stored-column.ts";

/** The labels or the type of a row. */
export interface Owners {
  readonly kind: EntityKind;
  readonly names: readonly string[];
}

interface RowGroup extends Owners {
  /** The columns in which these rows have values. */
  readonly used: Set<HeaderColumn>;
  /** By the position of the column. */
  readonly sources: Map<number, Pick<StoredColumnOptions, "owner" | "examples">>;
  readonly columns: Map<number, StoredColumn>;
}

const groupName = ({ kind, names }: Owners): string => `${kind}\0${names.join("\0")}`;

/** The stored types of one file's untyped columns. They depend on the labels or the type of a row. */
export class StoredColumns {
  readonly #run: ImportRun;
  readonly #untyped: readonly HeaderColumn[];
  readonly #overrides: ReadonlyMap<string, string>;
  readonly #decides: (examples: readonly JsonValue[]) => boolean;
  readonly #groups = new Map<string, RowGroup>();

  /** @param decides - whether a property with these stored values decides the type of its column */
  constructor(
    run: ImportRun,
    untyped: readonly HeaderColumn[],
    decides: (examples: readonly JsonValue[]) => boolean = () => true,
  ) {
    this.#run = run;
    this.#decides = decides;
    this.#overrides = overridesOf(run.options);
    this.#untyped = untyped.filter(({ name }) => this.#overrides.get(name) !== "string");
  }

  get isEmpty(): boolean {
    return this.#untyped.length === 0;
  }

  /** @returns whether further rows with these owners can add nothing */
  addRow(owners: Owners, fields: Fields): boolean {
    const name = groupName(owners);
    const group = this.#groups.get(name) ?? {
      ...owners,
      used: new Set(),
      sources: new Map(),
      columns: new Map(),
    };
    this.#groups.set(name, group);
    for (const column of this.#untyped) if (fields[column.at] !== null) group.used.add(column);
    return group.used.size === this.#untyped.length;
  }

  /** Call after the rows have been added. The first label that has a property decides its types. */
  async load(): Promise<void> {
    const keyed = declaredKeys(this.#run.options).map(({ label }) => label);
    const cache = new Map<string, Examples>();
    for (const { kind, names, used, sources } of this.#groups.values())
      for (const owner of new Set([...keyed.filter((one) => names.includes(one)), ...names])) {
        const open = [...used].filter(({ at }) => !sources.has(at));
        const properties = open.map(({ name }) => name).sort();
        const request = JSON.stringify([kind, owner, properties]);
        const found =
          cache.get(request) ?? (await readExamples(this.#run, kind, owner, properties));
        cache.set(request, found);
        for (const { at, name } of open) {
          // `--column NAME=decimal-point` asks for numbers.
          const applies = (one: JsonValue) => !this.#overrides.has(name) || isNumeric(typeOf(one));
          const examples = found.get(name)?.filter(applies) ?? [];
          if (examples.length > 0 && this.#decides(examples)) sources.set(at, { owner, examples });
        }
      }
  }

  /** @returns undefined unless the store decides the column's type in every row */
  typesOf(at: number): readonly ValueType[] | undefined {
    const groups = [...this.#groups.values()].filter(({ used }) =>
      [...used].some((column) => column.at === at),
    );
    if (groups.length === 0 || groups.some(({ sources }) => !sources.has(at))) return undefined;
    const types = groups.flatMap(
      ({ columns, sources }) =>
        columns.get(at)?.types ?? sources.get(at)?.examples.map(typeOf) ?? [],
    );
    return [...new Set(types)];
  }

  /** Adds what the survey of the file has found out about a column. */
  define(at: number, options: Omit<StoredColumnOptions, "owner" | "examples">): void {
    const wantsNumbers = this.#overrides.has(options.name);
    for (const { sources, columns } of this.#groups.values()) {
      const source = sources.get(at);
      if (source !== undefined)
        columns.set(at, new StoredColumn({ ...options, ...source, wantsNumbers }));
    }
  }

  /** @returns the columns that have stored types, by their position */
  of(owners: Owners): ReadonlyMap<number, StoredColumn> | undefined {
    return this.#groups.size === 0 ? undefined : this.#groups.get(groupName(owners))?.columns;
  }
}
