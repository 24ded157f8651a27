import { type Context, ExpressionGenerator } from "./expressions.ts";
import { GROUPS } from "./grammar.ts";
import {
  columnOf,
  EXTREME_ROWS,
  EXTREME_TABLE,
  ORDINARY_TABLES,
  TYPES,
  type Type,
} from "./values.ts";

export interface Generated {
  readonly text: string;
  /** Its ORDER BY leaves no ties. */
  readonly isOrdered: boolean;
  /** It may return any one of several equal values, such as `1.0` and `1.00`. */
  readonly picksAmongEquals: boolean;
}

const JOINS = ["JOIN", "LEFT JOIN", "RIGHT JOIN", "FULL JOIN"];

/** Aggregates that do not depend on the order of their inputs. */
const AGGREGATES = [
  "count(*)",
  "count({any})",
  "{sum|avg}({exact})",
  "{sum|avg}({interval})",
  "sum(@.c_float8)",
  "{min|max}({number})",
  "{min|max}({moment})",
  "{min|max}({string})",
  "{min|max}({interval})",
  "{bool_and|bool_or}({bool})",
  "{stddev|var_pop}({exact})",
];
/** `@` stands for a table, and `#` for an order without ties. */
const GROUP_AGGREGATES = [
  "count(DISTINCT {any})",
  "sum(DISTINCT {int})",
  "array_agg({element} ORDER BY #)",
  "array_agg(DISTINCT {int})",
  "string_agg({text}, {text} ORDER BY #)",
  "string_agg(DISTINCT {text}, ',')",
  "jsonb_agg({any} ORDER BY #)",
  "jsonb_object_agg(coalesce(@.id, 0), {any} ORDER BY #)",
  "percentile_{disc|cont}({0|0.25|0.5|1}) WITHIN GROUP (ORDER BY {int} {ASC|DESC})",
];
const ROW_FUNCTIONS = [
  "row_number()",
  "ntile({1|2|4})",
  "{lag|lead}({any})",
  "{lag|lead}({U}, {$small}, {U})",
  "{lag|lead}({exact}, {int4}, {numeric})",
  "{first_value|last_value}({any})",
  "nth_value({any}, {1|2})",
  "array_agg({element})",
  "string_agg({text}, '-')",
];
const FRAME_BOUNDS = [
  "UNBOUNDED PRECEDING",
  "2 PRECEDING",
  "1 PRECEDING",
  "CURRENT ROW",
  "1 FOLLOWING",
  "UNBOUNDED FOLLOWING",
];
const EXCLUSION = "{|||EXCLUDE CURRENT ROW|EXCLUDE GROUP|EXCLUDE TIES}";
const DIRECTION = "{ASC|DESC} {||NULLS FIRST|NULLS LAST}";

const over = (tables: readonly string[], depth = 1): Context => ({ tables, depth, mayFail: false });

/** Generates statements whose result SQL determines. */
export class StatementGenerator extends ExpressionGenerator {
  #aliases = 0;

  statement(): Generated {
    const { random } = this;
    const exact = (text: string, isOrdered = false) => ({
      text,
      isOrdered,
      picksAmongEquals: false,
    });
    const loose = (text: string) => ({ text, isOrdered: false, picksAmongEquals: true });
    const shapes = [
      ...Array<() => Generated>(5).fill(() => exact(this.#constant())),
      ...Array<() => Generated>(3).fill(() => exact(this.#ofExtremes())),
      () => exact(`SELECT ${this.illTyped()}`),
      () => exact(this.#filtered()),
      () => exact(this.#filtered()),
      () => exact(this.#sorted(), true),
      () => exact(this.#using()),
      () => exact(this.#withSubquery()),
      () => exact(this.#withSubquery()),
      () => loose(this.#grouped()),
      () => loose(this.#grouped()),
      () => loose(this.#windowed()),
      () => loose(this.#combined()),
      () => exact(this.#unnested()),
    ];
    return random.pick(shapes)();
  }

  #type(): Type {
    return this.random.pick(TYPES);
  }

  #alias(): string {
    this.#aliases += 1;
    return `a${this.#aliases}`;
  }

  #constant(): string {
    const context = { depth: this.random.between(1, 3), tables: [], mayFail: true };
    return `SELECT ${this.expression(this.#type(), context)}`;
  }

  #ofExtremes(): string {
    const context = { depth: this.random.between(1, 2), tables: ["a", "b"], mayFail: true };
    const [a, b] = [1, 2].map(() => this.random.between(1, EXTREME_ROWS));
    const from = `${EXTREME_TABLE} a, ${EXTREME_TABLE} b WHERE a.id = ${a} AND b.id = ${b}`;
    return `SELECT ${this.expression(this.#type(), context)} FROM ${from}`;
  }

  /** A FROM item with the columns of a table. */
  #item(alias: string): string {
    const table = this.random.pick(ORDINARY_TABLES);
    if (this.random.chance(3, 4)) return `${table} ${alias}`;
    const end = "{||ORDER BY id LIMIT 4|ORDER BY id DESC OFFSET 1}";
    return this.expand(`(SELECT * FROM ${table} s WHERE {bool} ${end}) ${alias}`, over(["s"]));
  }

  #from(): { readonly from: string; readonly tables: readonly string[] } {
    const { random } = this;
    const tables = [this.#alias()];
    let from = this.#item(tables[0] as string);
    while (tables.length < 3 && random.chance(2, 5)) {
      const alias = this.#alias();
      const column = columnOf(this.#type());
      const equality = `${random.pick(tables)}.${column} = ${alias}.${column}`;
      tables.push(alias);
      const join = random.pick(JOINS);
      // PostgreSQL needs an equality for a full join.
      const forms = [
        equality,
        `${equality} AND {bool}`,
        ...(join === "FULL JOIN" ? [] : ["{bool}"]),
      ];
      from += ` ${join} ${this.#item(alias)} ON ${this.expand(random.pick(forms), over(tables, 2))}`;
    }
    return { from, tables };
  }

  #where(tables: readonly string[]): string {
    return this.random.chance(1, 2) ? "" : this.expand("WHERE {bool}", over(tables, 3));
  }

  #filtered(): string {
    const { from, tables } = this.#from();
    const list = this.expand("{any}, {any}", over(tables, 3));
    return `SELECT ${tables[0]}.id, ${list} FROM ${from} ${this.#where(tables)}`;
  }

  #total(tables: readonly string[]): string {
    return tables.map((table) => `${table}.id`).join(", ");
  }

  #sorted(): string {
    const { from, tables } = this.#from();
    const key = this.expand("{any}", over(tables, 2));
    const order = this.expand(`k ${DIRECTION}, ${this.#total(tables)}`, over(tables));
    const end = this.expand("{|LIMIT 3|LIMIT 2 OFFSET 1|LIMIT NULL OFFSET 2|LIMIT 0}", over([]));
    const distinct = this.random.chance(1, 3) ? "DISTINCT ON (k)" : "";
    return `SELECT ${distinct} ${key} AS k, ${this.#total(tables)} FROM ${from} ORDER BY ${order} ${end}`;
  }

  #using(): string {
    const { random } = this;
    const group = GROUPS[random.pick(["int", "string", "moment", "any"])] as readonly Type[];
    const [a, b, c] = [1, 2, 3].map(() => columnOf(random.pick(group)));
    const same = group === TYPES;
    const left = `(SELECT id AS x, ${a} AS k FROM t1) l`;
    const right = `(SELECT id AS y, ${same ? a : b} AS k FROM t2) r`;
    const third = `${random.pick(JOINS)} (SELECT ${same ? a : c} AS k, id AS z FROM t2) s USING (k)`;
    const join = random.pick([`${random.pick(JOINS)} ${right} USING (k)`, `NATURAL JOIN ${right}`]);
    const list = random.pick(["*", "k, l.k, r.k", "r.*, k"]);
    return `SELECT ${list} FROM ${left} ${join} ${random.pick(["", third])}`;
  }

  #withSubquery(): string {
    const { from, tables } = this.#from();
    const all = [...tables, "q"];
    const source = `FROM ${this.#item("q")} ${this.expand("WHERE {bool}", over(all, 2))}`;
    const type = this.#type();
    const [left, right] = [this.expression(type, over(tables)), this.expression(type, over(all))];
    const test = this.expand("{IN|NOT IN|= ANY|<> ALL|< ANY|>= ALL|= ALL|<> ANY}", over([]));
    const id = `${tables[0]}.id`;
    return this.random.pick([
      `SELECT ${id}, ${left} ${test} (SELECT ${right} ${source}) FROM ${from}`,
      `SELECT ${id} FROM ${from} WHERE ${left} ${test} (SELECT ${right} ${source})`,
      `SELECT ${id} FROM ${from} WHERE (${left}, ${id}) NOT IN (SELECT ${right}, q.c_int4 ${source})`,
      `SELECT ${id} FROM ${from} WHERE NOT EXISTS (SELECT 1 ${source})`,
      `SELECT ${id}, (SELECT ${right} ${source} ORDER BY q.id LIMIT 1) FROM ${from}`,
      `SELECT ${id}, (SELECT count(q.id) + ${id} ${source}) FROM ${from}`,
      `SELECT ${id}, (WITH w AS (SELECT q.id, ${right} AS v ${source}) SELECT x.v FROM w x JOIN w y ON x.id < y.id ORDER BY x.id LIMIT 1) FROM ${from}`,
      `SELECT ${id}, l.* FROM ${from} LEFT JOIN LATERAL (SELECT q.id, ${right} ${source} ORDER BY q.id LIMIT 2) l ON true`,
      `WITH RECURSIVE w(n, v) AS (SELECT ${id}, ${left} FROM ${from} UNION ALL SELECT n + 4, v FROM w WHERE n < 9) SELECT * FROM w`,
    ]);
  }

  #aggregate(templates: readonly string[], tables: readonly string[]): string {
    const template = this.random
      .pick(templates)
      .replace("@", this.random.pick(tables))
      .replace("#", this.#total(tables));
    const filter = this.random.chance(1, 5) ? " FILTER (WHERE {bool})" : "";
    return this.expand(template + filter, over(tables, 2));
  }

  #grouped(): string {
    const { random } = this;
    const { from, tables } = this.#from();
    const aggregate = () => this.#aggregate([...AGGREGATES, ...GROUP_AGGREGATES], tables);
    const count = this.#aggregate(["count({any})", "sum({int4})"], tables);
    const derived = random.pick([
      `greatest(${count}, count(*) - 2)`,
      `${count} IN (1, count(*))`,
      `${count} > ANY (ARRAY[1, count(*)])`,
      `(SELECT count(*) FROM t2 WHERE t2.id <= max(${tables[0]}.id))`,
      `rank() OVER (ORDER BY ${count})`,
    ]);
    const rest = `${aggregate()}, ${aggregate()}, ${derived} FROM ${from} ${this.#where(tables)}`;
    const having = random.pick(["", "", `HAVING ${count} > 1`]);
    if (random.chance(1, 4)) return `SELECT ${rest} ${having}`;
    const key = this.expression(this.#type(), over(tables, random.between(0, 1)));
    return `SELECT ${key}, ${rest} GROUP BY 1 ${having}`;
  }

  #windowed(): string {
    const { random } = this;
    const { from, tables } = this.#from();
    const expand = (template: string) => this.expand(template, over(tables));
    const start = random.below(FRAME_BOUNDS.length - 1);
    const end = random.between(Math.max(start, 1), FRAME_BOUNDS.length - 1);
    const bounds = `BETWEEN ${FRAME_BOUNDS[start]} AND ${FRAME_BOUNDS[end]} ${EXCLUSION}`;
    const partition = random.chance(1, 2) ? expand("PARTITION BY {any}") : "";
    const total = `ORDER BY {any} ${DIRECTION}, ${this.#total(tables)}`;
    const aggregate = this.#aggregate(AGGREGATES, tables);
    const [call, order] = random.pick([
      [expand(random.pick(ROW_FUNCTIONS)), total],
      [expand(random.pick(ROW_FUNCTIONS)), `${total} ROWS ${bounds}`],
      [expand("{rank|dense_rank|percent_rank|cume_dist}()"), `ORDER BY {any} ${DIRECTION}`],
      [aggregate, ""],
      [aggregate, `ORDER BY {any} ${DIRECTION}`],
      [aggregate, `${total} ROWS ${bounds}`],
      [aggregate, `ORDER BY {int} ${DIRECTION} {RANGE|GROUPS} ${bounds}`],
    ] as const);
    return `SELECT ${this.#total(tables)}, ${call} OVER (${partition} ${expand(order)}) FROM ${from}`;
  }

  #combined(): string {
    const { random } = this;
    const group = GROUPS[random.pick(["exact", "string", "moment"])] as readonly Type[];
    const types = random.chance(1, 2) ? group : [this.#type()];
    const side = () => {
      const { from, tables } = this.#from();
      const value = this.expression(random.pick(types), over(tables, random.between(0, 1)));
      return `SELECT ${random.pick(["", "", "DISTINCT"])} ${value} FROM ${from}`;
    };
    const operator = () => this.expand("{UNION|INTERSECT|EXCEPT} {|ALL}", over([]));
    const third = random.chance(1, 3) ? `${operator()} ${side()}` : "";
    return `${side()} ${operator()} ${side()} ${third}`;
  }

  #unnested(): string {
    const templates = [
      "SELECT t.id, u.* FROM t1 t, unnest({array}) WITH ORDINALITY u",
      "SELECT t.id, u.* FROM t1 t LEFT JOIN unnest({array}, {array}) u ON true",
      "SELECT t.id, unnest({array}), generate_series({$small}, t.c_int4) FROM t1 t",
      "SELECT t.id, unnest({int4[]}) + t.c_numeric FROM t1 t WHERE {bool}",
      "SELECT count(*) OVER (), t.c_bool, generate_series(1, count(*)) FROM t1 t GROUP BY 2",
      "SELECT t.id, e.* FROM t1 t, jsonb_each{|_text}(jsonb_build_object('b', {any}, 'a', {jsonb})) e",
      "SELECT t.id, jsonb_array_elements{|_text}(jsonb_build_array({any}, {jsonb})) FROM t1 t",
      "SELECT t.id, regexp_matches({text}, {$regex}, {$flags}) FROM t1 t",
      "SELECT g FROM t1 t, generate_series(t.c_timestamptz, t.c_timestamptz + interval '2 days', '{1 day|17 hours}') g",
    ];
    return this.expand(this.random.pick(templates), over(["t"], 2));
  }
}
