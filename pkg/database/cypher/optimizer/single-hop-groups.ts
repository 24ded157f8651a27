import type {
  Assignment,
  Connection,
  Pattern,
  Pipeline,
  Relationship,
  Repetition,
  Variable,
} from "../planner/plan.ts";
import { isVolatile, variablesIn } from "../planner/traversal.ts";
import { groupOf } from "./path-conditions.ts";

/**
 * Turns a quantified path pattern of one relationship into a variable-length relationship, which has
 * faster searches, unless a list of its nodes is read.
 */
export function singleHopGroups(pipeline: Pipeline): Pipeline {
  const isRead = ({ slot }: Variable): boolean =>
    variablesIn([
      pipeline.outputs,
      pipeline.steps.map((step) => (step.op === "match" ? readers(step.pattern) : step)),
    ]).has(slot);
  const steps = pipeline.steps.map((step) =>
    step.op === "match" ? { ...step, pattern: flattened(step.pattern, isRead) } : step,
  );
  return { ...pipeline, steps };
}

/** A pattern without the places where it declares its list variables. */
function readers({ connections, paths, predicates }: Pattern): unknown {
  const of = (part: Connection): unknown =>
    part.kind === "selection"
      ? {
          ...part,
          interior: [],
          segments: part.segments.map((one) => ({ ...one, part: of(one.part) })),
        }
      : { ...part, lists: [] };
  return [connections.map(of), paths, predicates];
}

function flattened(pattern: Pattern, isRead: (variable: Variable) => boolean): Pattern {
  const dropped = new Set<Variable>();
  const isKept = (variable: Variable): boolean => !dropped.has(variable);
  /** @param paths - receives the definition of the list of relationships */
  const flatten = <P extends Connection>(part: P, paths: Assignment[]): P | Relationship => {
    const relationship = part.kind === "repetition" ? relationshipOf(part) : undefined;
    if (part.kind !== "repetition" || relationship === undefined) return part;
    const read = part.lists.filter(({ variable }) => isRead(variable));
    if (read.some(({ value }) => value !== part.edges[0])) return part;
    for (const one of part.lists) if (!read.includes(one)) dropped.add(one.variable);
    paths.push(...read.map(({ variable }) => ({ variable, value: part.edge })));
    return relationship;
  };
  const paths = [...pattern.paths];
  const connections = pattern.connections.map((part): Connection => {
    if (part.kind !== "selection") return flatten(part, paths);
    const own = [...part.paths];
    const segments = part.segments.map((one) => ({ ...one, part: flatten(one.part, own) }));
    return { ...part, segments, paths: own, interior: part.interior.filter(isKept) };
  });
  return { ...pattern, binds: pattern.binds.filter(isKept), connections, paths };
}

function relationshipOf(repetition: Repetition): Relationship | undefined {
  const { edge, from, to, range, first, last } = repetition;
  const { connections, paths, predicates } = groupOf(repetition);
  const [hop, other] = connections;
  if (hop?.kind !== "relationship" || hop.range !== undefined || other !== undefined)
    return undefined;
  if (paths.length > 0 || isVolatile(predicates)) return undefined;
  return { ...hop, edge, from, to, range, each: { edge: hop.edge, first, last, predicates } };
}
