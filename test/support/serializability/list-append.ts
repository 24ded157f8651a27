/**
 * Checks a history of list-append transactions for serializability, after Adya's definitions and
 * Jepsen's Elle. Every appended value is unique, so a list's final content is its version order.
 * The checker uses nothing but what the clients observed.
 */

export type ListOperation =
  | { readonly kind: "append"; readonly key: number; readonly value: number }
  | { readonly kind: "read"; readonly key: number; readonly list: readonly number[] };

export interface ListTransaction {
  readonly outcome: "committed" | "aborted" | "unknown";
  readonly operations: readonly ListOperation[];
}

/** `to` must follow `from` in any serial order. Both are indexes into the history. */
export interface Dependency {
  readonly kind: "ww" | "wr" | "rw";
  readonly from: number;
  readonly to: number;
  readonly key: number;
}

export interface Verdict {
  /** Anomalies that need no cycle: lost, duplicated and aborted writes, and impossible reads. */
  readonly anomalies: readonly string[];
  /** Empty if the dependency graph is acyclic. */
  readonly cycle: readonly Dependency[];
  readonly dependencies: Readonly<Record<Dependency["kind"], number>>;
}

type Lists = ReadonlyMap<number, readonly number[]>;

/** @param final - the lists after every transaction has ended */
export function checkListAppend(history: readonly ListTransaction[], final: Lists): Verdict {
  const isPresent = ({ key, value }: { key: number; value: number }) =>
    final.get(key)?.includes(value) === true;
  const anomalies: string[] = [];
  const writers = new Map<number, number>();
  const committed: number[] = [];
  for (const [id, { outcome, operations }] of history.entries()) {
    const appends = operations.filter((operation) => operation.kind === "append");
    for (const { value } of appends) writers.set(value, id);
    const present = appends.filter(isPresent).length;
    if (outcome === "aborted") {
      if (present > 0) anomalies.push(`T${id} was aborted, but took effect`);
    } else if (outcome === "committed" || present > 0) {
      if (present < appends.length) anomalies.push(`T${id} lost an append`);
      committed.push(id);
    }
  }
  for (const [key, list] of final) {
    if (new Set(list).size < list.length) anomalies.push(`list ${key} has a duplicate`);
    if (!list.every((value) => writers.has(value)))
      anomalies.push(`list ${key} has an unknown value`);
  }
  const edges = [...final].flatMap(([key, list]) => writeDependencies(key, list, writers));
  for (const id of committed) {
    const { operations } = history[id] as ListTransaction;
    anomalies.push(...impossibleReads(operations, final).map((text) => `T${id} ${text}`));
    edges.push(...readDependencies(id, operations, final, writers));
  }
  const graph = edges.filter(({ from, to }) => from !== to);
  const dependencies = { ww: 0, wr: 0, rw: 0 };
  for (const { kind } of graph) dependencies[kind] += 1;
  return { anomalies, cycle: findCycle(graph), dependencies };
}

function writeDependencies(
  key: number,
  list: readonly number[],
  writers: ReadonlyMap<number, number>,
): Dependency[] {
  const order = list.flatMap((value) => writers.get(value) ?? []);
  return order.slice(1).map((to, at) => ({ kind: "ww", from: order[at] as number, to, key }));
}

function readDependencies(
  id: number,
  operations: readonly ListOperation[],
  final: Lists,
  writers: ReadonlyMap<number, number>,
): Dependency[] {
  const found: Dependency[] = [];
  const writerOf = (value: number | undefined) =>
    value === undefined ? undefined : writers.get(value);
  for (const operation of operations) {
    if (operation.kind !== "read") continue;
    const { key, list } = operation;
    const previous = writerOf(list.at(-1));
    const next = writerOf(final.get(key)?.[list.length]);
    if (previous !== undefined) found.push({ kind: "wr", from: previous, to: id, key });
    if (next !== undefined) found.push({ kind: "rw", from: id, to: next, key });
  }
  return found;
}

function impossibleReads(operations: readonly ListOperation[], final: Lists): string[] {
  const found: string[] = [];
  const ownAppends = new Map<number, number>();
  for (const operation of operations) {
    const { key } = operation;
    if (operation.kind === "append") {
      ownAppends.set(key, operation.value);
      continue;
    }
    if (!operation.list.every((value, at) => final.get(key)?.[at] === value)) {
      found.push(`read a state of list ${key} that is no prefix of the final one`);
    }
    if (ownAppends.has(key) && operation.list.at(-1) !== ownAppends.get(key)) {
      found.push(`did not read its own append to list ${key}`);
    }
  }
  return found;
}

/** A depth-first search without recursion, since a path can be as long as the history. */
function findCycle(edges: readonly Dependency[]): readonly Dependency[] {
  const unexplored = new Map<number, Dependency[]>();
  for (const edge of edges) {
    if (!unexplored.has(edge.from)) unexplored.set(edge.from, []);
    unexplored.get(edge.from)?.push(edge);
  }
  for (const root of unexplored.keys()) {
    const path: Dependency[] = [];
    const onPath = new Set([root]);
    for (let node: number | undefined = root; node !== undefined;) {
      const edge: Dependency | undefined = unexplored.get(node)?.pop();
      if (edge === undefined) {
        onPath.delete(node);
        node = path.pop()?.from;
        continue;
      }
      path.push(edge);
      if (onPath.has(edge.to)) return path.slice(path.findIndex(({ from }) => from === edge.to));
      onPath.add(edge.to);
      node = edge.to;
    }
  }
  return [];
}
