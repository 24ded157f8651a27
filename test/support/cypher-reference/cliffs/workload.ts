/** Generates the queries that an application might run on `sampleGraph`, whose degrees are skewed. */

import { binary, literal, property, variable } from "../generator/expressions.ts";
import { matchOf } from "../generator/optimizer-shapes.ts";
import type { Source } from "../generator/source.ts";
import type { Chain, Clause, Element, Expression, Item, Link, SingleQuery } from "../query.ts";
import { allOf } from "./rewrites.ts";

type Label = "P" | "H" | "G";

interface Bound {
  readonly name: string;
  readonly label: Label;
}

/** The type, the direction and the other end of the relationships of each label. */
const SCHEMA = {
  P: [
    ["KNOWS", "out", "P"],
    ["KNOWS", "in", "P"],
    ["KNOWS", "both", "P"],
    ["HAS", "in", "H"],
  ],
  H: [["HAS", "out", "P"]],
  G: [
    ["ROAD", "out", "G"],
    ["ROAD", "both", "G"],
  ],
} as const;

/** Properties with a different integer in each node of the label. */
const KEYS = { P: ["id", "id", "ts", "u", "no"], H: ["id"], G: ["id"] } as const;

export class Workload {
  readonly source: Source;
  readonly size: number;
  readonly #nodes: Bound[] = [];

  /** @param size - that of the graph */
  constructor(source: Source, size: number) {
    this.source = source;
    this.size = size;
  }

  query(): SingleQuery {
    const { source } = this;
    const clauses: Clause[] = [this.#match(undefined)];
    const anchor = () => source.pick(this.#nodes);
    source.choose<unknown>(
      [10, () => {}],
      [2, () => clauses.push(this.#match(anchor()))],
      [2, () => clauses.push({ ...this.#match(anchor()), optional: true })],
      [2, () => clauses.push({ ...this.#join(anchor()), optional: source.percent(50) })],
    );
    return { clauses, result: this.#result() };
  }

  #match(from: Bound | undefined) {
    const { source } = this;
    const known = this.#nodes.length;
    const chain = this.#chain(from, source.pick(from ? [1, 1, 2] : [0, 1, 1, 1, 2, 2, 3]));
    const own = this.#nodes.slice(known);
    const predicates = source.several(from ? 0 : 1, 2, () => this.#predicate(own));
    return matchOf(allOf(predicates), chain);
  }

  /** A node that only equal properties relate to an earlier one. */
  #join(outer: Bound) {
    const first = this.#node("P");
    const key = this.source.pick(KEYS.P);
    const equalities = [binary(property(first.variable!, key), "=", property(outer.name, "id"))];
    if (outer.label === "P" && this.source.percent(50))
      equalities.push(
        binary(property(first.variable!, "status"), "=", property(outer.name, "status")),
      );
    return matchOf(allOf(equalities), { first, steps: [] });
  }

  #chain(from: Bound | undefined, length: number): Chain {
    const { source } = this;
    let label = from?.label ?? source.pick(["P", "P", "P", "P", "H", "H", "G"]);
    const first = from ? { variable: from.name } : this.#node(label);
    const steps = Array.from({ length }, () => {
      const [name, direction, end] = source.pick<(typeof SCHEMA)[Label][number]>(SCHEMA[label]);
      const relationship = { direction, labels: { kind: "name", name } } as const;
      const link: Link =
        name !== "HAS" && source.percent(12)
          ? { kind: "variableLength", relationship, bounds: { min: 1, max: 2 } }
          : { kind: "single", relationship: { ...relationship, variable: source.fresh("r") } };
      label = end;
      return { link, node: this.#node(end) };
    });
    return { first, steps };
  }

  #node(label: Label): Element {
    const { source } = this;
    const name = source.fresh(label.toLowerCase());
    this.#nodes.push({ name, label });
    return {
      variable: name,
      labels: source.maybe(85, () => ({ kind: "name", name: label })),
      properties: source.maybe(10, () => ({ [source.pick(KEYS[label])]: this.#value(label) })),
    };
  }

  /** The first two `H` are the only ones with relationships, and share only the first five `P`. */
  #value(label: Label): Expression {
    const count = { P: this.source.percent(30) ? 5 : this.size, H: 3, G: 36 }[label];
    return literal(BigInt(this.source.random.below(count)));
  }

  #predicate(nodes: readonly Bound[]): Expression {
    const { source } = this;
    const { name, label } = source.pick(nodes);
    const key = property(name, source.pick(KEYS[label]));
    const value = () => this.#value(label);
    const text = () => literal(`name${source.random.below(this.size)}`);
    return source.choose(
      [8, () => binary(key, "=", value())],
      [4, () => binary(key, "IN", { kind: "list", items: source.several(2, 4, value) })],
      [4, () => binary(key, source.pick(["<", ">", ">="]), value())],
      [2, () => binary(binary(key, "=", value()), "OR", this.#predicate(nodes))],
      [
        label === "P" && 2,
        () => binary(property(name, "name"), source.pick(["=", "STARTS WITH"]), text()),
      ],
      [label === "P" && 1, () => binary(property(name, "status"), "=", literal("on"))],
      [
        label === "P" && 2,
        () =>
          binary(
            binary(property(name, "tenant"), "=", literal(1n)),
            "AND",
            binary(property(name, "no"), source.pick(["=", "<"]), value()),
          ),
      ],
    );
  }

  /** The order includes every column, so that a limit keeps the same rows in every plan. */
  #result(): SingleQuery["result"] {
    const { source } = this;
    const { name, label } = source.pick(this.#nodes);
    const key = property(name, source.pick(KEYS[label]));
    const of = (...items: Item[]) => ({ distinct: false, star: false, items, orderBy: [] });
    const count = (operand?: Expression): Item => ({
      alias: "count",
      value: { kind: "aggregate", name: "count", distinct: operand !== undefined, operand },
    });
    const orderBy = [{ key: variable("key"), descending: source.percent(50) }];
    return source.choose<SingleQuery["result"]>(
      [3, () => of(count())],
      [2, () => of(count(variable(name)))],
      [1, () => of({ alias: "key", value: key }, count())],
      [4, () => ({ ...of({ alias: "key", value: key }), orderBy, limit: source.pick([1, 10]) })],
    );
  }
}
