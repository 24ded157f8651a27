import { syntaxError } from "../errors.ts";
import { cypher25 } from "../out-of-scope.ts";
import type {
  DynamicLabels,
  EdgePattern,
  Expression,
  GroupPattern,
  LabelExpression,
  LengthRange,
  NodePattern,
  PathPattern,
  PathSelector,
} from "./ast.ts";
import { Cursor } from "./cursor.ts";

type EdgeDetail = Omit<EdgePattern, "direction" | "at">;
type Parenthesized = Omit<GroupPattern, "range"> & { readonly range: LengthRange | undefined };

const SELECTOR_WORDS: ReadonlySet<string> = new Set(
  "ALL ANY SHORTEST SHORTESTPATH ALLSHORTESTPATHS".split(" "),
);

/** Parses patterns such as `p = (a:Person {name: 'Ann'})-[:KNOWS*1..3]->(b)`. */
export abstract class PatternParser extends Cursor {
  /**
   * True while `|` ends the current expression instead of joining alternative labels, as in `[x IN
   * list WHERE x:A | x.name]`.
   */
  protected pipeEnds = false;

  protected abstract expression(): Expression;

  protected patterns(): PathPattern[] {
    const patterns = [this.pathPattern()];
    while (this.acceptSymbol(",")) patterns.push(this.pathPattern());
    return patterns;
  }

  protected pathPattern(): PathPattern {
    const at = this.token.start;
    if (this.isName() && this.isSymbol("=", 1)) {
      const variable = this.name("a path variable");
      this.expectSymbol("=");
      return { ...this.anonymousPath(), variable, at };
    }
    return this.anonymousPath();
  }

  protected anonymousPath(): PathPattern {
    const at = this.token.start;
    const selector = this.selector();
    const mode = (["ACYCLIC", "TRAIL", "WALK"] as const).find((word) => this.isWord(word));
    if (mode !== undefined && this.isSymbol("(", 1)) throw cypher25(mode, this.token.start);
    if (selector !== undefined) return { ...this.chain(), ...selector, at };
    const all = this.isWord("ALLSHORTESTPATHS");
    if ((all || this.isWord("SHORTESTPATH")) && this.isSymbol("(", 1)) {
      this.next();
      this.expectSymbol("(");
      const inner = this.chain();
      this.expectSymbol(")");
      return { ...inner, shortest: all ? "all" : "one", at };
    }
    return this.chain();
  }

  /** Whether a path selector or a shortest path function starts here. */
  protected isSelector(): boolean {
    return this.token.kind === "word" && SELECTOR_WORDS.has(this.token.upper);
  }

  /** Parses an optional path selector. `ALL` selects every path, and so yields no selector. */
  private selector(): Pick<PathPattern, "selector"> | undefined {
    const one: Expression = { kind: "literal", value: 1, at: this.token.start };
    let selector: PathSelector | undefined;
    if (this.acceptWords("ALL", "SHORTEST")) selector = { unit: "groups", count: one };
    else if (this.acceptWords("ANY", "SHORTEST")) selector = { unit: "paths", count: one };
    else if (this.acceptWords("ANY")) selector = { unit: "paths", count: this.pathCount() ?? one };
    else if (this.acceptWords("SHORTEST")) {
      const count = this.pathCount() ?? one;
      this.pathKeyword();
      const isGrouped = this.acceptWords("GROUPS") || this.acceptWords("GROUP");
      return { selector: { unit: isGrouped ? "groups" : "paths", count } };
    } else if (!this.acceptWords("ALL")) return undefined;
    this.pathKeyword();
    return { selector };
  }

  private pathKeyword(): void {
    if (!this.acceptWords("PATHS")) this.acceptWords("PATH");
  }

  private pathCount(): Expression | undefined {
    const { kind, text, start: at } = this.token;
    if (kind !== "integer" && kind !== "parameter") return undefined;
    this.next();
    if (kind === "parameter") return { kind, name: text, at };
    if (Number(text) === 0)
      throw syntaxError("InvalidArgumentValue", "The number of paths must be at least 1", at);
    return { kind: "literal", value: Math.min(Number(text), Number.MAX_SAFE_INTEGER), at };
  }

  /** Parses a node followed by any number of relationship and node pairs. */
  protected chain(): PathPattern {
    const at = this.token.start;
    const nodes: NodePattern[] = [];
    const edges: (EdgePattern | GroupPattern)[] = [];
    if (!this.isGroup()) nodes.push(this.nodePattern());
    for (;;) {
      if (this.isGroup()) {
        const group = this.group();
        const { range } = group;
        if (range === undefined) return this.parenthesized(group, nodes.length === 0);
        // A quantified group needs a node pattern on each side; insert an anonymous one if missing.
        if (nodes.length === edges.length) nodes.push({ at: group.at });
        edges.push({ ...group, range });
        if (this.isSymbol("(") && !this.isGroup()) nodes.push(this.nodePattern());
        else nodes.push({ at: this.token.start });
      } else if (this.isSymbol("-") || this.isSymbol("<")) {
        edges.push(this.edgePattern());
        nodes.push(this.nodePattern());
      } else {
        return { nodes, edges, at };
      }
    }
  }

  private isGroup(): boolean {
    return (
      this.isSymbol("(") && (this.isSymbol("(", 1) || (this.isName(1) && this.isSymbol("=", 2)))
    );
  }

  /** A parenthesized path without a quantifier must be the whole pattern, as in Neo4j. */
  private parenthesized({ group, where, at }: Parenthesized, isFirst: boolean): PathPattern {
    if (!isFirst || ["(", "-", "<"].some((symbol) => this.isSymbol(symbol))) {
      const message =
        "A parenthesized path beside other pattern elements needs a quantifier: +, * or {1,3}";
      throw syntaxError("UnexpectedSyntax", message, at);
    }
    const { nodes, edges, variable, subpath, selector, shortest } = group;
    if ((selector ?? shortest) !== undefined)
      throw syntaxError(
        "UnexpectedSyntax",
        "A path selector cannot stand in parentheses",
        group.at,
      );
    if (variable !== undefined && subpath?.variable !== undefined)
      throw syntaxError("UnexpectedSyntax", "Nested path variables are not supported", group.at);
    const both: Expression | undefined =
      where && subpath?.where
        ? { kind: "binary", operator: "AND", left: subpath.where, right: where, at }
        : (where ?? subpath?.where);
    return { nodes, edges, subpath: { variable: variable ?? subpath?.variable, where: both }, at };
  }

  private group(): Parenthesized {
    const at = this.token.start;
    this.expectSymbol("(");
    const group = this.pathPattern();
    const where = this.acceptWords("WHERE") ? this.nested(() => this.expression()) : undefined;
    this.expectSymbol(")");
    return { group, where, range: this.quantifier(), at };
  }

  protected nodePattern(): NodePattern {
    const at = this.token.start;
    if (!this.acceptSymbol("(")) throw this.unexpected("a node in parentheses");
    const variable = this.elementVariable();
    const labels = this.nested(() => this.labels());
    const properties = this.patternProperties();
    const where = this.acceptWords("WHERE") ? this.nested(() => this.expression()) : undefined;
    this.expectSymbol(")");
    return { variable, labels, properties, where, at };
  }

  private elementVariable(): string | undefined {
    if (!this.isName()) return undefined;
    const startsCondition =
      (this.isWord("WHERE") || this.isWord("IS")) &&
      !this.isSymbol(")", 1) &&
      !this.isSymbol(":", 1);
    return startsCondition ? undefined : this.name("a variable");
  }

  private patternProperties(): Expression | undefined {
    const isMap = this.isSymbol("{") || this.token.kind === "parameter";
    return isMap ? this.nested(() => this.expression()) : undefined;
  }

  /** Parses inside brackets, where `|` no longer ends an expression. */
  protected nested<T>(read: () => T): T {
    return this.withPipe(false, read);
  }

  protected withPipe<T>(ends: boolean, read: () => T): T {
    const outer = this.pipeEnds;
    this.pipeEnds = ends;
    try {
      return read();
    } finally {
      this.pipeEnds = outer;
    }
  }

  private edgePattern(): EdgePattern {
    const at = this.token.start;
    const left = this.acceptSymbol("<");
    this.expectSymbol("-");
    const detail: EdgeDetail = this.isSymbol("[") ? this.edgeDetail() : {};
    this.expectSymbol("-");
    const right = this.acceptSymbol(">");
    const direction = left === right ? "both" : left ? "in" : "out";
    const quantifier = this.quantifier();
    if (quantifier !== undefined && detail.range !== undefined) {
      const message = "A relationship takes a length such as *1..3, or a quantifier, but not both";
      throw syntaxError("InvalidRelationshipPattern", message, at);
    }
    const range = quantifier === undefined ? {} : { range: quantifier };
    return { ...detail, ...range, direction, at };
  }

  private edgeDetail(): EdgeDetail {
    this.expectSymbol("[");
    const variable = this.elementVariable();
    const types = this.nested(() => this.labels());
    const range = this.acceptSymbol("*") ? this.length() : undefined;
    if (this.isSymbol("..")) {
      const hint = "A variable-length relationship needs an asterisk: [:TYPE*1..3]";
      throw syntaxError("InvalidRelationshipPattern", hint, this.token.start);
    }
    const properties = this.patternProperties();
    const where = this.acceptWords("WHERE") ? this.nested(() => this.expression()) : undefined;
    this.expectSymbol("]");
    return { variable, types, range, properties, where };
  }

  private length(): LengthRange {
    const min = this.bound();
    if (!this.acceptSymbol("..")) {
      return min === undefined ? { min: 1, max: Infinity } : { min, max: min };
    }
    return { min: min ?? 1, max: this.bound() ?? Infinity };
  }

  private bound(): number | undefined {
    if (this.isSymbol("-")) {
      const message = "A relationship's length cannot be negative";
      throw syntaxError("InvalidRelationshipPattern", message, this.token.start);
    }
    return this.token.kind === "integer" ? Number(this.next().text) : undefined;
  }

  /** Parses `{1,3}`, `{2}`, `{,3}`, `+` or `*` after an arrow or a group. */
  private quantifier(): LengthRange | undefined {
    if (this.acceptSymbol("+")) return { min: 1, max: Infinity };
    if (this.acceptSymbol("*")) return { min: 0, max: Infinity };
    if (!this.acceptSymbol("{")) return undefined;
    const min = this.bound();
    const max = this.acceptSymbol(",") ? (this.bound() ?? Infinity) : min;
    if (max === undefined) throw this.unexpected("a number of repetitions");
    this.expectSymbol("}");
    return { min: min ?? 0, max };
  }

  /** Parses a label expression (`:A`, `:A:B`, `:A|B&!C`, `IS A`), if one follows. */
  protected labels(): LabelExpression | undefined {
    if (!this.acceptSymbol(":") && !this.acceptWords("IS")) return undefined;
    return this.labelAlternatives();
  }

  private labelAlternatives(): LabelExpression {
    const operands = [this.labelConjunction()];
    while (!this.pipeEnds && this.acceptSymbol("|")) {
      this.acceptSymbol(":");
      operands.push(this.labelConjunction());
    }
    return operands.length === 1 ? (operands[0] as LabelExpression) : { kind: "or", operands };
  }

  private labelConjunction(): LabelExpression {
    const operands = [this.labelTerm()];
    while (this.acceptSymbol("&") || this.acceptSymbol(":")) operands.push(this.labelTerm());
    return operands.length === 1 ? (operands[0] as LabelExpression) : { kind: "and", operands };
  }

  private labelTerm(): LabelExpression {
    if (this.acceptSymbol("!")) return { kind: "not", operand: this.labelTerm() };
    if (this.acceptSymbol("%")) return { kind: "any" };
    if (this.acceptSymbol("(")) {
      const inner = this.nested(() => this.labelAlternatives());
      this.expectSymbol(")");
      return inner;
    }
    const at = this.token.start;
    return this.dynamicLabels() ?? { kind: "name", name: this.name("a label or type"), at };
  }

  /** Parses a dynamic label expression (`$(…)`, `$all(…)` or `$any(…)`), if one follows. */
  protected dynamicLabels(): DynamicLabels | undefined {
    const { start: at, kind, text } = this.token;
    if (kind !== "parameter" && !this.isSymbol("$")) return undefined;
    if (!this.isSymbol("(", 1) || (kind === "parameter" && text !== "all" && text !== "any")) {
      const message = `A label from a parameter needs parentheses: $($${text === "$" ? "name" : text})`;
      throw syntaxError("UnexpectedSyntax", message, at);
    }
    this.next();
    this.expectSymbol("(");
    const value = this.nested(() => this.expression());
    this.expectSymbol(")");
    return { kind: "dynamic", value, how: text === "any" ? "any" : "all", at };
  }
}
