import { syntaxError } from "../errors.ts";
import { expectKinds } from "../failures.ts";
import type { WriteRole } from "../graph/write-roles.ts";
import type {
  Clause,
  ClauseOf,
  Expression,
  PathPattern,
  RemoveItem,
  SetItem,
} from "../parser/ast.ts";
import type { Assignment, Expr, NullCheck, Step, Update } from "../planner/plan.ts";
import { ANY, LIST } from "../types.ts";
import { type Binder, pipeline } from "./binder.ts";
import { CreationBinder } from "./creation.ts";
import { literal } from "./expressions.ts";
import { isIncrement } from "./increments.ts";
import { bindLabelList } from "./labels.ts";
import { compareBranches } from "./merge-branches.ts";
import { fingerprint, namesIn, patternVariables } from "./names.ts";
import { alreadyBound, bindPatterns } from "./patterns.ts";
import type { Scope } from "./scope.ts";
import { callsVolatile } from "./volatility.ts";

const WRITING: ReadonlySet<Clause["kind"]> = new Set([
  "create",
  "merge",
  "set",
  "remove",
  "delete",
  "foreach",
]);

type WriteClause = ClauseOf<"create" | "merge" | "set" | "remove" | "delete" | "foreach">;

export const isWriteClause = (clause: Clause): clause is WriteClause => WRITING.has(clause.kind);

export function bindWrite(b: Binder, clause: WriteClause, scope: Scope): Step {
  switch (clause.kind) {
    case "create": {
      const creations = new CreationBinder(b, scope);
      for (const pattern of clause.patterns) creations.add(pattern);
      return { op: "create", entities: creations.entities, paths: creations.paths };
    }
    case "merge":
      return bindMerge(b, clause, scope);
    case "set":
      return { op: "update", updates: bindSet(b, clause.items, scope) };
    case "remove":
      return {
        op: "update",
        updates: clause.items.map((item) => bindUpdate(b, item, scope, true)),
      };
    case "delete":
      return bindDelete(b, clause, scope);
    case "foreach":
      return bindForeach(b, clause, scope);
  }
}

/**
 * As in Neo4j 5, consecutive assignments to constant keys of one target expression form one update,
 * so that each reads the old values. Any other item ends the group.
 */
function bindSet(
  b: Binder,
  items: readonly SetItem[],
  scope: Scope,
  roles?: ReadonlyMap<SetItem, WriteRole>,
): Update[] {
  const updates: Update[] = [];
  let previousGroup: string | undefined;
  for (const item of items) {
    const update = bindUpdate(b, item, scope, false, roles?.get(item));
    const last = updates.at(-1);
    const group = groupOf(item);
    const isGrouped = group !== undefined && group === previousGroup;
    if (isGrouped && last?.kind === "property" && update.kind === "property")
      updates[updates.length - 1] = { ...last, items: [...last.items, ...update.items] };
    else updates.push(update);
    previousGroup = group;
  }
  return updates;
}

function groupOf(item: SetItem): string | undefined {
  const hasConstantKey =
    item.kind === "property" || (item.kind === "dynamic-property" && item.key.kind === "literal");
  return hasConstantKey ? fingerprint(item.target) : undefined;
}

function bindUpdate(
  b: Binder,
  item: SetItem | RemoveItem,
  scope: Scope,
  isRemove = false,
  knownRole?: WriteRole,
): Update {
  const { at } = item;
  const target = "target" in item ? b.expression(item.target, scope) : scope.use(item.variable, at);
  expectKinds(target, item.kind === "labels" ? ["node"] : ["node", "edge"], at);
  if (item.kind === "labels")
    return {
      kind: "labels",
      target,
      labels: bindLabelList(b, item.labels, scope),
      isAdded: !isRemove,
      at,
    };
  const value = "value" in item ? b.expression(item.value, scope) : literal(null, at);
  const role = knownRole ?? roleOf(item, target, scope);
  if (item.kind === "properties") {
    expectKinds(value, ["map", "node", "edge"], item.value.at);
    return {
      kind: "properties",
      target,
      value,
      isMerge: item.merge,
      role,
      at,
    };
  }
  const key = typeof item.key === "string" ? item.key : b.expression(item.key, scope);
  return { kind: "property", target, items: [{ key, value, role, at }], at };
}

function roleOf(item: SetItem | RemoveItem, target: Expr, scope: Scope): WriteRole {
  if (!("value" in item)) return "independent";
  if (item.kind === "property" && isIncrement(item)) return "increment";
  const width = target.kind === "variable" ? scope.frame.widthBeforeMerge.get(target) : undefined;
  if (width === undefined) return "computed";
  const isEarlier = (name: string): boolean => (scope.peek(name)?.slot ?? width) < width;
  return [...namesIn(item.value)].every(isEarlier) ? "independent" : "computed";
}

function bindDelete(b: Binder, clause: ClauseOf<"delete">, scope: Scope): Step {
  const items = clause.items.map((item) => {
    if (item.kind === "has-labels") {
      const message = "DELETE takes whole nodes: use REMOVE to take a label away";
      throw syntaxError("InvalidDelete", message, item.at);
    }
    const value = b.expression(item, scope);
    expectKinds(value, ["node", "edge", "path"], item.at);
    return { value, at: item.at };
  });
  return { op: "delete", isDetach: clause.detach, items };
}

function bindForeach(b: Binder, clause: ClauseOf<"foreach">, scope: Scope): Step {
  const list = b.expression(clause.list, scope);
  expectKinds(list, ["list"], clause.list.at);
  const inner = scope.inner();
  const items = scope.frame.variable("", LIST);
  const unwind: Step = {
    op: "unwind",
    variable: inner.declare(clause.variable, list.type.item ?? ANY),
    list: items,
  };
  const writes = clause.body.map((one) => {
    if (isWriteClause(one)) return bindWrite(b, one, inner);
    const message = "FOREACH can only write: use UNWIND to read for each item";
    throw syntaxError("InvalidClauseComposition", message, one.at);
  });
  return { op: "foreach", list, items, body: pipeline([unwind, ...writes]), at: clause.list.at };
}

function bindMerge(b: Binder, clause: ClauseOf<"merge">, scope: Scope): Step {
  const { pattern, hoisted } = hoistVolatile(b, clause.pattern, scope);
  for (const edge of pattern.edges) {
    const variable = "variable" in edge ? edge.variable : undefined;
    if (variable !== undefined && scope.has(variable)) throw alreadyBound(variable, edge.at);
  }
  const unbound = new Set([...patternVariables(pattern)].filter((name) => !scope.has(name)));
  const { width, widthBeforeMerge } = scope.frame;
  const { pattern: graph, elements } = bindPatterns(b, [pattern], undefined, scope);
  const creations = new CreationBinder(b, scope, graph.binds);
  creations.add(pattern, elements[0]);
  for (const { variable } of creations.entities) widthBeforeMerge.set(variable, width);
  const { roles, branching } = compareBranches(clause, unbound);
  return {
    op: "merge",
    hoisted,
    match: pipeline([{ op: "match", pattern: graph }], graph.binds),
    entities: creations.entities,
    paths: creations.paths,
    nullChecks: bindNullChecks(b, pattern, unbound, scope),
    onCreate: clause.onCreate.flatMap((items) => bindSet(b, items, scope, roles)),
    branching,
    onMatch: clause.onMatch.flatMap((items) => bindSet(b, items, scope)),
  };
}

/** MERGE must create the value that it looked for, so a volatile one is evaluated once per row. */
function hoistVolatile(
  b: Binder,
  pattern: PathPattern,
  scope: Scope,
): { readonly pattern: PathPattern; readonly hoisted: readonly Assignment[] } {
  const hoisted: Assignment[] = [];
  const unbound = [...patternVariables(pattern)].filter((name) => !scope.has(name));
  const hoist = (value: Expression): Expression => {
    if (!callsVolatile(b, value) || unbound.some((name) => namesIn(value).has(name))) return value;
    const bound = b.expression(value, scope);
    const name = ` merged ${value.at}`;
    hoisted.push({ variable: scope.declare(name, bound.type), value: bound });
    return { kind: "variable", name, at: value.at };
  };
  const element = <T extends PathPattern["edges" | "nodes"][number]>(one: T): T => {
    if (!("properties" in one) || one.properties?.kind !== "map") return one;
    const entries = one.properties.entries.map((entry) => ({
      ...entry,
      value: hoist(entry.value),
    }));
    return { ...one, properties: { ...one.properties, entries } };
  };
  return {
    pattern: { ...pattern, nodes: pattern.nodes.map(element), edges: pattern.edges.map(element) },
    hoisted,
  };
}

/**
 * Null equals nothing, so MERGE would create again and again. A value that depends on an entity that
 * the pattern creates earlier (nodes first, from left to right) is known only after the creation.
 * @param unbound - the variables that the pattern introduces
 */
function bindNullChecks(
  b: Binder,
  pattern: PathPattern,
  unbound: ReadonlySet<string>,
  scope: Scope,
): readonly NullCheck[] {
  const checks: NullCheck[] = [];
  const created = new Set<string | undefined>();
  for (const element of [...pattern.nodes, ...pattern.edges]) {
    if ("group" in element) continue;
    const { properties, variable } = element;
    for (const { key, value } of properties?.kind === "map" ? properties.entries : []) {
      const own = [...namesIn(value)].filter((name) => unbound.has(name));
      const isLate = own.length > 0 && own.every((name) => created.has(name));
      const hint = own.length > 0 && !isLate ? `; \`${own[0]}\` does not exist yet` : "";
      checks.push({
        key,
        value: b.expression(value, scope),
        hint,
        at: value.at,
        isAfterCreation: isLate,
      });
    }
    created.add(variable);
  }
  return checks;
}
