import { normalizeNumbers } from "../../../pkg/storage/values/index.ts";
import type { Replica } from "./replica.ts";

/**
 * A graph without its generated ids. A key is `SUBJECT FIELD`, where the field is a property, a
 * `:Label`, or `#` for existence. Numbers compare as in Cypher, where 1 = 1.0.
 */
export type Facts = ReadonlyMap<string, string>;

const ALL = { limit: 10_000 };

/** The id if a client chose it. Otherwise the type or first label, which the programs never change. */
export function subjectOf(entity: {
  readonly id: string;
  readonly labels?: readonly string[];
  readonly type?: string;
}): string {
  return /^\d+$/.test(entity.id) ? (entity.type ?? entity.labels?.[0] ?? "") : entity.id;
}

export function factsOf(replica: Replica): Facts {
  const { nodes, edges } = replica.read((source) => ({
    nodes: source.nodes(ALL),
    edges: source.edges(undefined, ALL),
  }));
  const names = new Map<string, string>();
  const values = new Map<string, string[]>();
  const add = (
    subject: string,
    name: string,
    labels: readonly string[],
    properties: string,
  ): void => {
    const stored = Object.entries(normalizeNumbers(JSON.parse(properties)) as object);
    for (const [field, value] of [
      ["#", true],
      ...labels.map((label) => [`:${label}`, true]),
      ...stored,
    ]) {
      const fact = `${subject} ${field}`;
      values.set(fact, [...(values.get(fact) ?? []), `${name}=${JSON.stringify(value)}`]);
    }
  };
  for (const node of nodes) {
    const subject = subjectOf(node);
    // A generated node is identified by its key and its owners.
    const owners = edges
      .filter(({ type, to }) => type === "HAS" && to === node.id)
      .map(({ from }) => from);
    const key = normalizeNumbers(JSON.parse(node.properties).k ?? "");
    const name = subject === node.id ? subject : `${subject}${key}(${owners.sort()})`;
    names.set(node.id, name);
    add(subject, name, node.labels, node.properties);
  }
  for (const edge of edges) {
    const ends = [names.get(edge.from), names.get(edge.to)];
    // The programs merge this type without a direction.
    if (edge.type === "FRIEND") ends.sort();
    add(subjectOf(edge), ends.join(">"), [], edge.properties);
  }
  return new Map([...values].map(([fact, all]) => [fact, all.sort().join(" ")]));
}

export function differences(one: Facts, other: Facts): readonly string[] {
  return [...new Set([...one.keys(), ...other.keys()])].filter(
    (fact) => one.get(fact) !== other.get(fact),
  );
}
