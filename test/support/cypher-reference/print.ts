/** Prints query trees and graphs as Cypher text. */

import { type Graph, isList, type Literal, type Properties } from "./graph.ts";
import type {
  Aggregate,
  Bounds,
  Chain,
  Clause,
  Element,
  Expression,
  Labels,
  Link,
  Paging,
  Pattern,
  Projection,
  Query,
  RelationshipPattern,
} from "./query.ts";

/** Joins the parts that are present. */
const words = (...parts: (string | false | undefined)[]) => parts.filter(Boolean).join(" ");

export function printLiteral(value: Literal): string {
  if (isList(value)) return `[${value.map(printLiteral).join(", ")}]`;
  if (typeof value === "string") return `'${value}'`;
  if (typeof value === "number" && Number.isInteger(value)) return value.toFixed(1);
  return String(value);
}

function printMap<T>(map: Readonly<Record<string, T>>, print: (value: T) => string): string {
  const entries = Object.entries(map).map(([key, value]) => `${key}: ${print(value)}`);
  return entries.length === 0 ? "" : `{${entries.join(", ")}}`;
}

export const printProperties = (properties: Properties) => printMap(properties, printLiteral);

function labels(tree: Labels): string {
  const nested = (operand: Labels) =>
    "left" in operand ? `(${labels(operand)})` : labels(operand);
  if (tree.kind === "name") return tree.isDynamic ? `$('${tree.name}')` : tree.name;
  if (tree.kind === "wildcard") return "%";
  if (tree.kind === "not") return `!${nested(tree.operand)}`;
  return `${nested(tree.left)}${tree.kind}${nested(tree.right)}`;
}

const where = (predicate: Expression | undefined) => predicate && `WHERE ${expression(predicate)}`;

/** Parenthesizes every compound operand, so that the text does not depend on precedence. */
function operand(tree: Expression): string {
  const isCompound = ["binary", "not", "isNull", "hasLabels"].includes(tree.kind);
  return isCompound ? `(${expression(tree)})` : expression(tree);
}

function expression(tree: Expression | Aggregate): string {
  switch (tree.kind) {
    case "literal":
      return printLiteral(tree.value);
    case "parameter":
      return `$${tree.name}`;
    case "variable":
      return tree.name;
    case "property":
      return `${tree.variable}.${tree.key}`;
    case "hasLabels":
      return `${tree.variable}:${labels(tree.labels)}`;
    case "list":
      return `[${tree.items.map(operand).join(", ")}]`;
    case "not":
      return `NOT ${operand(tree.operand)}`;
    case "isNull":
      return `${operand(tree.operand)} IS ${tree.negated ? "NOT NULL" : "NULL"}`;
    case "binary":
      return `${operand(tree.left)} ${tree.operator} ${operand(tree.right)}`;
    case "call":
      return `${tree.name}(${tree.operands.map(expression).join(", ")})`;
    case "case":
      return words(
        "CASE",
        tree.operand && operand(tree.operand),
        ...tree.branches.map(({ when, result }) => `WHEN ${operand(when)} THEN ${operand(result)}`),
        tree.otherwise && `ELSE ${operand(tree.otherwise)}`,
        "END",
      );
    case "quantifier":
      return `${tree.name}(${tree.variable} IN ${operand(tree.list)} ${where(tree.where)})`;
    case "subquery":
      return `${tree.name} { ${tree.clauses.map(clause).join(" ")} }`;
    case "patternPredicate":
      return chain(tree.chain);
    case "aggregate": {
      const argument = tree.operand ? expression(tree.operand) : "*";
      return `${tree.name}(${words(tree.distinct && "DISTINCT", argument)})`;
    }
  }
}

function element(tree: Element, length = ""): string {
  const head = `${tree.variable ?? ""}${tree.labels ? `:${labels(tree.labels)}` : ""}${length}`;
  return words(head, printMap(tree.properties ?? {}, expression), where(tree.where));
}

function relationship(tree: RelationshipPattern, length = ""): string {
  const inside = element(tree, length);
  const line = inside === "" ? "--" : `-[${inside}]-`;
  return `${tree.direction === "in" ? "<" : ""}${line}${tree.direction === "out" ? ">" : ""}`;
}

function quantifier({ min, max }: Bounds): string {
  if (max === Infinity) return ["*", "+"][min] ?? `{${min},}`;
  return min === max ? `{${min}}` : `{${min},${max}}`;
}

function lengthRange({ min, max }: Bounds): string {
  if (max === Infinity) return min === 1 ? "*" : `*${min}..`;
  return min === max && min !== 1 ? `*${min}` : `*${min}..${max}`;
}

function link(tree: Link): string {
  switch (tree.kind) {
    case "single":
      return relationship(tree.relationship);
    case "variableLength":
      return relationship(tree.relationship, lengthRange(tree.bounds));
    case "quantified":
      return `${relationship(tree.relationship)}${quantifier(tree.bounds)}`;
    case "group":
      return ` (${words(chain(tree.chain), where(tree.where))})${quantifier(tree.bounds)} `;
  }
}

function chain(tree: Chain): string {
  const steps = tree.steps.map((step) => `${link(step.link)}(${element(step.node)})`);
  return `(${element(tree.first)})${steps.join("")}`;
}

function pattern(tree: Pattern): string {
  let text = chain(tree.chain);
  if (tree.shortestFunction) text = `${tree.shortestFunction}(${text})`;
  if (tree.parenthesized) text = `(${words(text, where(tree.parenthesized.where))})`;
  return words(tree.variable && `${tree.variable} =`, tree.selector?.text, text);
}

function paging({ orderBy, skip, limit }: Paging): string {
  const keys = orderBy.map(({ key, descending }) => words(expression(key), descending && "DESC"));
  return words(
    keys.length > 0 && `ORDER BY ${keys.join(", ")}`,
    skip !== undefined && `SKIP ${skip}`,
    limit !== undefined && `LIMIT ${limit}`,
  );
}

function projection(tree: Projection): string {
  const items = tree.items.map(({ value, alias }) => {
    const text = expression(value);
    return text === alias ? alias : `${text} AS ${alias}`;
  });
  const list = (tree.star ? ["*", ...items] : items).join(", ");
  return words(tree.distinct && "DISTINCT", list, paging(tree));
}

function clause(tree: Clause): string {
  switch (tree.kind) {
    case "match": {
      const patterns = tree.patterns.map(pattern).join(", ");
      return words(tree.optional && "OPTIONAL", "MATCH", tree.mode, patterns, where(tree.where));
    }
    case "unwind":
      return `UNWIND ${expression(tree.list)} AS ${tree.variable}`;
    case "with":
      return words("WITH", projection(tree.projection), where(tree.where));
    case "paging":
      return paging(tree.paging);
    case "create":
      return `CREATE ${tree.chains.map(chain).join(", ")}`;
    case "setProperty":
      return `SET ${Object.entries(tree.values)
        .map(([key, value]) => `${tree.variable}.${key} = ${operand(value)}`)
        .join(", ")}`;
    case "removeProperty":
      return `REMOVE ${tree.variable}.${tree.key}`;
    case "setLabel":
      return `SET ${tree.variable}:${tree.label}`;
    case "removeLabel":
      return `REMOVE ${tree.variable}:${tree.label}`;
    case "delete":
      return words(tree.detach && "DETACH", "DELETE", tree.variable);
  }
}

export function printQuery({ branches, unionAll }: Query): string {
  const texts = branches.map(({ clauses, result }) =>
    [...clauses.map(clause), ...(result ? [`RETURN ${projection(result)}`] : [])].join("\n"),
  );
  return texts.join(unionAll ? "\nUNION ALL\n" : "\nUNION\n");
}

/** The statement that creates the graph. */
export function printGraph({ nodes, relationships }: Graph): string {
  const parts = [
    ...nodes.map((node, at) => {
      const head = [`n${at}`, ...node.labels].join(":");
      return `(${words(head, printProperties(node.properties))})`;
    }),
    ...relationships.map(({ start, end, type, properties }) => {
      const inside = words(`:${type}`, printProperties(properties));
      return `(n${nodes.indexOf(start)})-[${inside}]->(n${nodes.indexOf(end)})`;
    }),
  ];
  return parts.length === 0 ? "// The graph is empty." : `CREATE ${parts.join(",\n  ")}`;
}
