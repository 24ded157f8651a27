/** Applies write clauses to the model. */

import type { Literal, Node, Properties, Relationship } from "../graph.ts";
import type { Chain, Element, Labels, Write } from "../query.ts";
import { type Context, lookUp, type Row } from "./context.ts";
import { evaluate } from "./expressions.ts";

function namesOf(labels: Labels | undefined): string[] {
  if (labels === undefined) return [];
  if (labels.kind === "name") return [labels.name];
  if (labels.kind === ":") return [...namesOf(labels.left), ...namesOf(labels.right)];
  throw new Error("CREATE takes no label expression");
}

function setProperty(properties: Properties, key: string, value: Literal): void {
  if (value === null) delete properties[key];
  else properties[key] = value;
}

function create(chains: readonly Chain[], input: Row, context: Context): Row {
  const row = { ...input };
  const propertiesOf = (element: Element) => {
    const properties: Properties = {};
    for (const [key, value] of Object.entries(element.properties ?? {})) {
      setProperty(properties, key, evaluate(value, row, context) as Literal);
    }
    return properties;
  };
  const nodeOf = (element: Element): Node => {
    if (element.variable && element.variable in row) return row[element.variable] as Node;
    const labels = namesOf(element.labels);
    const node: Node = { kind: "node", labels, properties: propertiesOf(element) };
    context.graph.nodes.push(node);
    if (element.variable) row[element.variable] = node;
    return node;
  };
  for (const chain of chains) {
    let left = nodeOf(chain.first);
    for (const { link, node } of chain.steps) {
      if (link.kind !== "single") throw new Error("CREATE takes no quantifier");
      const right = nodeOf(node);
      const [start, end] = link.relationship.direction === "in" ? [right, left] : [left, right];
      const type = namesOf(link.relationship.labels)[0]!;
      const properties = propertiesOf(link.relationship);
      context.graph.relationships.push({ kind: "relationship", type, start, end, properties });
      left = right;
    }
  }
  return row;
}

export function write(clause: Write, row: Row, context: Context): Row {
  if (clause.kind === "create") return create(clause.chains, row, context);
  const { graph } = context;
  const entity = lookUp(row, clause.variable) as Node | Relationship | null;
  if (entity === null) return row;
  switch (clause.kind) {
    case "setProperty": {
      const values = Object.entries(clause.values).map(
        ([key, value]) => [key, evaluate(value, row, context) as Literal] as const,
      );
      for (const [key, value] of values) setProperty(entity.properties, key, value);
      break;
    }
    case "removeProperty":
      setProperty(entity.properties, clause.key, null);
      break;
    case "setLabel":
    case "removeLabel": {
      const node = entity as Node;
      node.labels = node.labels.filter((label) => label !== clause.label);
      if (clause.kind === "setLabel") node.labels.push(clause.label);
      break;
    }
    case "delete":
      // The generator deletes nodes only with DETACH.
      graph.nodes = graph.nodes.filter((node) => node !== entity);
      graph.relationships = graph.relationships.filter(
        (other) => other !== entity && other.start !== entity && other.end !== entity,
      );
  }
  return row;
}
