import type { SeededRandom } from "../../../../pkg/simulation/index.ts";
import { GRAMMAR, GROUPS, WORDS } from "./grammar.ts";
import { columnOf, quoted, TYPES, type Type, VALUES } from "./values.ts";

export interface Context {
  readonly depth: number;
  /** The aliases of the visible tables. */
  readonly tables: readonly string[];
  /** Fallible rules and extreme values are allowed. */
  readonly mayFail: boolean;
}

/** Constants whose syntax alone gives them the type. */
const BARE: Partial<Record<Type, RegExp>> = { int4: /^-?\d+$/, numeric: /^-?\d+[.e]-?\d+$/ };

export class ExpressionGenerator {
  protected readonly random: SeededRandom;

  constructor(random: SeededRandom) {
    this.random = random;
  }

  expression(type: Type, context: Context): string {
    const { depth, mayFail } = context;
    if (depth <= 0) return this.#leaf(type, context);
    const rules = GRAMMAR.filter((rule) => rule.types.includes(type) && (mayFail || !rule.canFail));
    return `(${this.expand(this.random.pick(rules).template, context, type)})`;
  }

  /** Fills in a template of the grammar. */
  protected expand(template: string, context: Context, result: Type = "bool"): string {
    const bound: Readonly<Record<string, string>> = {
      T: result,
      "T[]": `${result}[]`,
      E: result.replace("[]", ""),
      U: this.random.pick(TYPES),
    };
    return template.replace(/\{(\??)([^{}]*)\}/g, (_, lazy: string, name: string) => {
      if (name === "type") return result;
      if (name.startsWith("$")) return this.random.pick(WORDS[name.slice(1)] as readonly string[]);
      if (name.includes("|")) return this.random.pick(name.split("|"));
      const type = (bound[name] ?? this.random.pick(GROUPS[name] ?? [name])) as Type;
      const depth = context.depth - this.random.between(1, 2);
      if (lazy === "" || !context.mayFail) return this.expression(type, { ...context, depth });
      return this.expression(type, { depth, tables: [], mayFail: false });
    });
  }

  /** One operator or function with operands of arbitrary types, which is usually an error. */
  illTyped(): string {
    const { template, types } = this.random.pick(GRAMMAR.filter((rule) => !rule.canFail));
    const operand = /\{\??(?:[TUE]|[a-z\d]+)(?:\[\])?\}/g;
    const loose = template.replace(operand, (hole) => (hole === "{type}" ? hole : "{any}"));
    return this.expand(loose, { depth: 0, tables: [], mayFail: false }, this.random.pick(types));
  }

  #leaf(type: Type, { tables, mayFail }: Context): string {
    const { random } = this;
    if (tables.length > 0 && (mayFail || random.chance(3, 4)))
      return `${random.pick(tables)}.${columnOf(type)}`;
    if (random.chance(1, 9)) return `NULL::${type}`;
    const { ordinary, extreme } = VALUES[type];
    const value = random.pick(mayFail && random.chance(2, 5) ? extreme : ordinary);
    return BARE[type]?.test(value) ? `(${value})` : `(${quoted(value)}::${type})`;
  }
}
