import { syntaxError } from "../errors.js";
import type {
  DynamicLabels,
  EdgePattern,
  Expression,
  GroupPattern,
  LabelExpression,
  LengthRange,
  NodePattern,
  PathPattern,
} from "./ast.js";
import { Cursor } from "./cursor.js";

type EdgeDetail = Omit<EdgePattern, "direction" | "at">;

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
    if (selector !== undefined) return { ...this.chain(), shortest: selector, at };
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

  /**
   * Parses an optional path selector. Returns "all" for `ALL SHORTEST`, and "one" for `ANY
   * SHORTEST`, `SHORTEST 1` or `ANY`.
   */
  private selector(): PathPattern["shortest"] {
    if (this.isSymbol("(", 1) && !this.isWord("ANY")) return undefined;
    if (this.acceptWords("ALL", "SHORTEST")) return "all";
    if (this.acceptWords("ANY", "SHORTEST") || this.acceptWords("ANY")) return "one";
    if (!this.isWord("SHORTEST")) return undefined;
    this.next();
    const count = this.token;
    if (count.kind === "integer" && count.text !== "1") {
      const message = "Only SHORTEST 1 and ALL SHORTEST are supported";
      throw syntaxError("UnexpectedSyntax", message, count.start);
    }
    if (count.kind === "integer") this.next();
    return "one";
  }

  /** Parses a node followed by any number of relationship and node pairs. */
  protected chain(): PathPattern {
    const at = this.token.start;
    const nodes: NodePattern[] = [];
    const edges: (EdgePattern | GroupPattern)[] = [];
    if (!this.isGroup()) nodes.push(this.nodePattern());
    for (;;) {
      if (this.isGroup()) {
        // A quantified group needs a node pattern on each side; insert an anonymous one if missing.
        if (nodes.length === edges.length) nodes.push({ at: this.token.start });
        edges.push(this.group());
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

  private group(): GroupPattern {
    const at = this.token.start;
    this.expectSymbol("(");
    const group = this.pathPattern();
    const where = this.acceptWords("WHERE") ? this.expression() : undefined;
    this.expectSymbol(")");
    const range = this.quantifier();
    if (range === undefined) throw this.unexpected("a quantifier: +, * or {1,3}");
    return { group, where, range, at };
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
    const detail = this.isSymbol("[") ? this.edgeDetail() : {};
    this.expectSymbol("-");
    const right = this.acceptSymbol(">");
    const direction = left === right ? "both" : left ? "in" : "out";
    const quantifier = this.quantifier();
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
    if (this.acceptSymbol("+")) return { min: 1, max: Infinity, quantified: true };
    if (this.acceptSymbol("*")) return { min: 0, max: Infinity, quantified: true };
    if (!this.acceptSymbol("{")) return undefined;
    const min = this.bound();
    const max = this.acceptSymbol(",") ? (this.bound() ?? Infinity) : min;
    if (max === undefined) throw this.unexpected("a number of repetitions");
    this.expectSymbol("}");
    return { min: min ?? 0, max, quantified: true };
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
