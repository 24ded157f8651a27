import type { EntityKind, SearchIndex } from "../../../storage/keyed-graph.ts";
import type { Value } from "../../../storage/values/index.ts";
import type { WriteRole } from "../graph/write-roles.ts";
import type {
  BinaryOperator,
  ComparisonOperator,
  NormalForm,
  ShowFilter,
  ShowTarget,
  TypeName,
} from "../parser/ast.ts";
import type { StaticType } from "../types.ts";

// ---- expressions ----

/** What a slot holds besides null: a value, an entity's local key, or a list of such keys. */
export type Holds = "value" | "node" | "edge" | "edges";

/** A slot of the statement's row. One step writes it, and slots are never reused. */
export interface Variable {
  readonly kind: "variable";
  readonly name: string;
  readonly slot: number;
  readonly holds: Holds;
  readonly type: StaticType;
}

export type Labels =
  | { readonly kind: "name"; readonly name: string }
  | DynamicLabels
  | { readonly kind: "any" }
  | { readonly kind: "not"; readonly operand: Labels }
  | { readonly kind: "and" | "or"; readonly operands: readonly Labels[] };

export interface DynamicLabels {
  readonly kind: "dynamic";
  readonly value: Expr;
  readonly how: "all" | "any";
  readonly at: number;
}

export type LabelList = readonly (string | DynamicLabels)[];

/** An expression whose names are resolved and whose types are checked. */
export type Expr = Variable | ({ readonly type: StaticType; readonly at: number } & Computation);

export type ExprOf<Kind extends Expr["kind"]> = Extract<Expr, { readonly kind: Kind }>;

interface Loop {
  readonly item: Variable;
  readonly list: Expr;
}

type Computation =
  | { readonly kind: "literal"; readonly value: Value }
  | { readonly kind: "parameter"; readonly name: string }
  | { readonly kind: "property"; readonly target: Expr; readonly key: string }
  | { readonly kind: "index"; readonly target: Expr; readonly index: Expr }
  | {
      readonly kind: "slice";
      readonly target: Expr;
      readonly from: Expr | undefined;
      readonly to: Expr | undefined;
    }
  | { readonly kind: "list"; readonly items: readonly Expr[] }
  | { readonly kind: "map"; readonly entries: readonly MapEntry[] }
  /** An undefined entry stands for `.*`. */
  | {
      readonly kind: "map-projection";
      readonly target: Expr;
      readonly own: Variable;
      readonly entries: readonly (MapEntry | undefined)[];
    }
  | { readonly kind: "not"; readonly operand: Expr }
  | { readonly kind: "negate"; readonly operand: Expr }
  /** A test during a search or the build of a join. If it fails with an error, it is true, and the error is deferred. */
  | { readonly kind: "lenient"; readonly operand: Expr }
  /** The predicate that lenient tests imply. It is evaluated only once an error has been deferred. */
  | { readonly kind: "recheck"; readonly operand: Expr }
  | {
      readonly kind: "binary";
      readonly operator: BinaryOperator;
      readonly left: Expr;
      readonly right: Expr;
    }
  | {
      readonly kind: "comparison";
      readonly operators: readonly ComparisonOperator[];
      readonly operands: readonly Expr[];
    }
  | { readonly kind: "is-null"; readonly operand: Expr; readonly negated: boolean }
  | {
      readonly kind: "is-typed";
      readonly operand: Expr;
      readonly wanted: TypeName;
      readonly negated: boolean;
    }
  | {
      readonly kind: "is-normalized";
      readonly operand: Expr;
      readonly form: NormalForm;
      readonly negated: boolean;
    }
  /** In a pattern, a deleted node has no labels. Elsewhere, testing it is an error. */
  | {
      readonly kind: "has-labels";
      readonly target: Expr;
      readonly labels: Labels;
      readonly inPattern: boolean;
    }
  | { readonly kind: "has-properties"; readonly target: Expr; readonly map: Expr }
  /** Two relationships, or lists of them, have none in common. */
  | { readonly kind: "disjoint"; readonly left: Variable; readonly right: Variable }
  | {
      readonly kind: "call";
      readonly name: string;
      readonly arguments: readonly Expr[];
      readonly isVolatile: boolean;
    }
  | {
      readonly kind: "case";
      readonly subject: Assignment | undefined;
      readonly branches: readonly { readonly when: Expr; readonly result: Expr }[];
      readonly otherwise: Expr | undefined;
    }
  | ({
      readonly kind: "list-comprehension";
      readonly where: Expr | undefined;
      readonly map: Expr;
    } & Loop)
  | ({
      readonly kind: "quantifier";
      readonly quantifier: "all" | "any" | "none" | "single";
      readonly where: Expr;
    } & Loop)
  | ({
      readonly kind: "reduce";
      readonly accumulator: Variable;
      readonly initial: Expr;
      readonly body: Expr;
    } & Loop)
  /** `collect` and `first` take the pipeline's only output. */
  | {
      readonly kind: "subquery";
      readonly form: "exists" | "count" | "collect" | "first";
      readonly pipeline: Pipeline;
    }
  | { readonly kind: "path"; readonly start: Variable; readonly edges: readonly Variable[] }
  | ({ readonly kind: "degree"; readonly node: Variable } & Adjacency);

export interface MapEntry {
  readonly key: string;
  readonly value: Expr;
}

/** If the variable holds keys, the value is a variable that holds the same. */
export interface Assignment {
  readonly variable: Variable;
  readonly value: Expr;
}

// ---- patterns ----

export type Direction = "out" | "in" | "both";

export interface Adjacency {
  readonly direction: Direction;
  /** Any of these; undefined for all types. */
  readonly types: readonly string[] | undefined;
}

export interface LengthRange {
  readonly min: number;
  readonly max: number;
  /** Further maxima, which are known only at run time. */
  readonly limits?: readonly LengthLimit[];
}

/** A bound on `others + factor * repetitions`. */
export interface LengthLimit {
  readonly bound: Expr;
  readonly isStrict: boolean;
  readonly others: number;
  readonly factor: number;
}

interface Ends {
  readonly from: Variable;
  readonly to: Variable;
}

/** The predicates on each relationship of a variable-length pattern, and on the nodes before and after it. */
export interface Hop {
  readonly edge: Variable;
  readonly first: Variable;
  readonly last: Variable;
  readonly predicates: readonly Expr[];
}

export interface Relationship extends Ends, Adjacency {
  readonly kind: "relationship";
  /** A list if there is a range. */
  readonly edge: Variable;
  readonly range: LengthRange | undefined;
  /** Defined if there is a range. */
  readonly each: Hop | undefined;
  readonly isRepeatable: boolean;
}

/** A quantified path pattern, `((a)-[r]->(b) WHERE …){1,3}`. */
export interface Repetition extends Ends {
  readonly kind: "repetition";
  /** The relationships of all repetitions. */
  readonly edge: Variable;
  readonly range: LengthRange;
  readonly first: Variable;
  readonly last: Variable;
  readonly edges: readonly Variable[];
  /** One repetition from a known `first`, and one from a known `last`. */
  readonly forward: Pipeline;
  readonly backward: Pipeline;
  /** Each variable of a repetition is a list outside. */
  readonly lists: readonly Assignment[];
  readonly isRepeatable: boolean;
}

/** A path selector or a shortest path function. It selects separately for each pair of end nodes. */
export interface Selection extends Ends {
  readonly kind: "selection";
  /** A group is all paths of one length. */
  readonly unit: "paths" | "groups";
  readonly count: Expr;
  readonly segments: readonly Segment[];
  /** The variables that it binds, except its end nodes. */
  readonly interior: readonly Variable[];
  readonly paths: readonly Assignment[];
  /** Predicates that need the whole path, and apply before the selection. */
  readonly predicates: readonly Expr[];
  /** The shortest path functions find no path from a node to itself, except the empty one. */
  readonly excludesCycles: boolean;
  readonly isRepeatable: boolean;
}

/** One part of a selective pattern, with the node after it. */
export interface Segment {
  readonly part: Relationship | Repetition;
  /** Predicates on a single relationship. */
  readonly edgePredicates: readonly Expr[];
  /** Predicates on the node `part.to`, unless that ends the pattern. */
  readonly endPredicates: readonly Expr[];
  /** The node `part.to` is known before the search. */
  readonly isEndBound: boolean;
}

export type Connection = Relationship | Repetition | Selection;

/** The query graph of a MATCH. Labels, properties and relationship uniqueness are predicates. */
export interface Pattern {
  /** All variables that it binds. Others are bound before it. */
  readonly binds: readonly Variable[];
  readonly nodes: readonly Variable[];
  readonly connections: readonly Connection[];
  readonly paths: readonly Assignment[];
  readonly predicates: readonly Expr[];
}

// ---- writes ----

export type Creation = {
  readonly variable: Variable;
  readonly properties: Expr | undefined;
  readonly at: number;
} & (
  | { readonly kind: "node"; readonly labels: LabelList }
  | ({
      readonly kind: "edge";
      readonly type: string | DynamicLabels;
      readonly isUndirected: boolean;
    } & Ends)
);

export interface Creations {
  readonly entities: readonly Creation[];
  readonly paths: readonly Assignment[];
}

export type Update = { readonly target: Expr; readonly at: number } & (
  | { readonly kind: "labels"; readonly labels: LabelList; readonly isAdded: boolean }
  | {
      readonly kind: "properties";
      readonly value: Expr;
      readonly isMerge: boolean;
      readonly role: WriteRole;
    }
  /** Every value is evaluated before the first is written. */
  | { readonly kind: "property"; readonly items: readonly PropertyAssignment[] }
);

export interface PropertyAssignment {
  readonly key: string | Expr;
  readonly value: Expr;
  readonly role: WriteRole;
  readonly at: number;
}

/** A property of a MERGE pattern, which must not be null. */
export interface NullCheck extends MapEntry {
  readonly hint: string;
  readonly at: number;
  /** The value depends on an entity that the pattern creates. */
  readonly isAfterCreation: boolean;
}

// ---- steps ----

/** Steps that each consume the rows of the one before. The first sees the enclosing row once. */
export interface Pipeline {
  readonly kind: "pipeline";
  readonly steps: readonly Step[];
  /** The variables that its consumer reads. */
  readonly outputs: readonly Variable[];
  /** Its consumer ignores duplicate rows. */
  readonly isSet?: boolean;
  /** The key of the join that it builds, for its last batches to drop the rows that nothing probes. */
  readonly runtimeFilter?: Expr;
}

/** A predicate that an index or an id can answer. The predicate itself is still tested. */
export interface Seek {
  readonly target: Variable;
  /** A property; `id` or `elementId`; or the entity itself. */
  readonly by: "property" | "id" | "elementId" | "entity";
  readonly key: string;
  /** `one-of`: the value is a list of candidates. `any`: the property only has to exist. */
  readonly how: "equal" | "one-of" | "above" | "below" | "prefix" | "any";
  /** A bound that excludes its value. */
  readonly isStrict?: boolean;
  readonly value: Expr;
}

/** A seek whose value can be computed now, with its predicate. */
export interface UsableSeek extends Seek {
  readonly predicate: Expr;
}

/** Ranges of an ordered index: one or several values for each of its first properties, then bounds for the next. */
export interface IndexRange {
  readonly index: SearchIndex;
  readonly equal: readonly Seek[];
  readonly bounds: readonly Seek[];
  /** All seeks of one of these lists hold. They move the ends of a range by its later properties. */
  readonly alternatives?: readonly (readonly Seek[])[];
}

/** The part of a sort's order in which a range is read. */
export interface SuppliedOrder {
  /** The properties of the index after the equal ones that are sort keys. */
  readonly properties: readonly string[];
  readonly isDescending: boolean;
  /** The sort has no further key. */
  readonly isComplete: boolean;
}

/** The property values that the following filter requires of a label or type, or of all entities. */
export interface Lookup {
  readonly entity: EntityKind;
  readonly name: string | undefined;
  readonly equal: readonly MapEntry[];
}

export interface SortKey {
  readonly value: Expr;
  readonly isDescending: boolean;
}

export interface AggregateCall {
  readonly variable: Variable;
  readonly name: string;
  readonly isDistinct: boolean;
  /** Undefined for `count(*)`. */
  readonly value: Expr | undefined;
  readonly parameter: Expr | undefined;
  readonly at: number;
}

/** The count of SKIP or LIMIT. */
export interface Count {
  readonly value: Expr;
  readonly clause: "SKIP" | "LIMIT";
  readonly at: number;
}

export interface Subquery {
  readonly body: Pipeline;
  /** Receive the body's outputs. */
  readonly results: readonly Variable[];
  readonly isOptional: boolean;
}

/** An expansion starts at the pattern's `from` if `isForward`. With `isInto` both ends are known. */
export interface Traversal {
  readonly isForward: boolean;
  readonly isInto: boolean;
}

export type Step = {
  readonly estimatedRows?: number;
  /** It passes batches of rows, together with its neighbors that do. */
  readonly isBatched?: boolean;
} & (ClauseStep | PatternStep | BatchStep);

export type StepOf<Op extends Step["op"]> = Extract<Step, { readonly op: Op }>;

/** What the binder makes of clauses. The planner replaces `match`. */
type ClauseStep =
  | { readonly op: "match"; readonly pattern: Pattern }
  | { readonly op: "optional"; readonly body: Pipeline }
  | { readonly op: "filter"; readonly predicates: readonly Expr[] }
  | { readonly op: "projection"; readonly assignments: readonly Assignment[] }
  | { readonly op: "unwind"; readonly variable: Variable; readonly list: Expr }
  | { readonly op: "distinct"; readonly keys: readonly Variable[] }
  | {
      readonly op: "aggregation";
      readonly keys: readonly Assignment[];
      readonly calls: readonly AggregateCall[];
    }
  /** With `top`, only the rows that these counts let through are kept. */
  | {
      readonly op: "sort";
      /** The first key, for the batches before it to drop the rows that cannot pass. */
      readonly runtimeFilter?: Expr;
      readonly keys: readonly SortKey[];
      readonly top?: readonly Count[];
      /** The slot of the variable whose index range supplies the order of the first key. */
      readonly presortedBy?: number;
    }
  /** `isExhaustive`: it consumes all of its input, because producing a row commits writes. */
  | {
      readonly op: "limit";
      readonly skip: Count | undefined;
      readonly limit: Count | undefined;
      readonly isExhaustive: boolean;
    }
  | {
      readonly op: "union";
      readonly parts: readonly Pipeline[];
      readonly results: readonly Variable[];
    }
  | ({ readonly op: "apply"; readonly writes: boolean } & Subquery)
  | ({
      readonly op: "transactions";
      readonly size: Expr;
      readonly onError: "fail" | "break" | "continue";
      readonly status: Variable | undefined;
      readonly streamsInput: boolean;
      /** Rows are passed on before the last batch unless one of these holds an entity; never if undefined. */
      readonly inspected: readonly Variable[] | undefined;
      readonly at: number;
    } & Subquery)
  | ({ readonly op: "create"; readonly isColumnar?: boolean } & Creations)
  | ({
      readonly op: "merge";
      /** Volatile values, evaluated once so that the match and the creation agree. */
      readonly hoisted: readonly Assignment[];
      readonly nullChecks: readonly NullCheck[];
      readonly match: Pipeline;
      readonly onCreate: readonly Update[];
      readonly onMatch: readonly Update[];
      /**
       * How ON CREATE differs from ON MATCH: not at all, by `initializing` the new entities, or so that
       * it is correct only if it runs `once`.
       */
      readonly branching: "none" | "initializing" | "once";
    } & Creations)
  | { readonly op: "update"; readonly updates: readonly Update[] }
  | {
      readonly op: "delete";
      readonly isDetach: boolean;
      readonly items: readonly { readonly value: Expr; readonly at: number }[];
    }
  | {
      readonly op: "foreach";
      readonly list: Expr;
      readonly items: Variable;
      readonly body: Pipeline;
      readonly at: number;
    }
  | {
      readonly op: "procedure";
      readonly name: string;
      /** Undefined takes the query parameter of the argument's name. */
      readonly arguments: readonly { readonly value: Expr | undefined; readonly at: number }[];
      readonly results: readonly { readonly variable: Variable; readonly column: number }[];
      readonly isOptional: boolean;
      readonly writes: boolean;
      readonly at: number;
    }
  | {
      readonly op: "load-csv";
      readonly from: Expr;
      readonly hasHeaders: boolean;
      readonly separator: string | undefined;
      readonly variable: Variable;
      readonly file: Variable;
      readonly linenumber: Variable;
      readonly at: number;
    }
  | {
      readonly op: "show";
      readonly target: ShowTarget;
      readonly only: readonly ShowFilter[];
      readonly ids: readonly Expr[] | undefined;
      readonly results: readonly Variable[];
      readonly at: number;
    };

/** What the planner and the optimizer make of patterns. */
type PatternStep =
  /** The nodes with any of the labels; all nodes without labels. */
  | {
      readonly op: "node-scan";
      readonly node: Variable;
      readonly labels: readonly string[];
      readonly lookup?: Lookup;
    }
  | { readonly op: "relationship-scan"; readonly relationship: Relationship }
  /** Each entity that one of the seeks finds, once. */
  | {
      readonly op: "index-seek";
      /** The estimated rows for one input row. */
      readonly rowsPerLookup: number;
      /** The next filter discards all other entities without an error, so a scan can replace it. */
      readonly mayScan?: boolean;
      readonly lookup?: Lookup;
      readonly variable: Variable;
      readonly seeks: readonly { readonly index: SearchIndex; readonly seek: Seek }[];
    }
  | {
      readonly op: "index-range";
      readonly rowsPerLookup: number;
      readonly mayScan?: boolean;
      readonly lookup?: Lookup;
      readonly variable: Variable;
      readonly range: IndexRange;
      readonly isDescending: boolean;
      /** The counts of a later sort in its order. Each range ends when it has supplied as many rows. */
      readonly top?: readonly Count[] | undefined;
      readonly sorted?: SuppliedOrder;
    }
  /** The entities with labels or types that are known only at run time. An index may answer a seek. */
  | {
      readonly op: "dynamic-seek";
      readonly variable: Variable;
      readonly labels: DynamicLabels;
      readonly seeks: readonly UsableSeek[];
    }
  /** The rows of each part in turn. All parts bind the same variables. */
  | { readonly op: "disjunction"; readonly parts: readonly Pipeline[] }
  /** The rows of whichever of several equivalent plans is the first to produce one. */
  | {
      readonly op: "race";
      readonly parts: readonly Pipeline[];
      /** The relative length of each one's turns. */
      readonly shares: readonly number[];
    }
  | { readonly op: "id-seek"; readonly variable: Variable; readonly seek: Seek }
  | {
      readonly op: "endpoints";
      readonly relationship: Relationship;
      readonly isFromKnown: boolean;
      readonly isToKnown: boolean;
    }
  | ({
      readonly op: "expand";
      readonly relationship: Relationship;
      readonly lookups?: readonly Lookup[];
    } & Traversal)
  | ({ readonly op: "var-expand"; readonly relationship: Relationship } & Traversal)
  /** Yields each end node once. Only a `recheck` may read its relationships. */
  | ({ readonly op: "pruning-expand"; readonly relationship: Relationship } & Traversal)
  | ({ readonly op: "repeat"; readonly repetition: Repetition } & Traversal)
  /** `endPredicates` test the far end node before any path to it is enumerated. */
  | ({
      readonly op: "select-paths";
      readonly selection: Selection;
      readonly endPredicates: readonly Expr[];
    } & Traversal)
  | {
      readonly op: "shortest-path";
      readonly relationship: Relationship;
      readonly paths: readonly Assignment[];
    }
  /** `build` runs once. Each input row is joined with its rows of equal keys, in their order. */
  | {
      readonly op: "hash-join";
      /** The probe key, for the batches before it to drop the rows without a partner. */
      readonly runtimeFilter?: Expr;
      readonly build: Pipeline;
      readonly buildKeys: readonly Expr[];
      readonly probeKeys: readonly Expr[];
      /** The table is kept for all rows of the enclosing pipelines, on which it does not depend. */
      readonly isReused: boolean;
    }
  | {
      readonly op: "count-store";
      readonly entity: EntityKind;
      readonly names: readonly string[] | undefined;
      readonly results: readonly Variable[];
    };

/** A single relationship, traversed from a known node. */
interface Expansion {
  readonly relationship: Relationship;
  readonly isForward: boolean;
}

/** The steps that exist only on batches. */
type BatchStep =
  /** The relationships with any of the types, or all of them, without their ends. */
  | { readonly op: "type-scan"; readonly edge: Variable; readonly types: Adjacency["types"] }
  /** Binds the relationships that lead from two known nodes to a common one. */
  | { readonly op: "intersect"; readonly first: Expansion; readonly second: Expansion }
  /** Binds nothing. It weights each row, for an aggregation, by the rows that an expansion would yield. */
  | ({
      readonly op: "expand-count";
      /** They read only the relationship and its ends. */
      readonly predicates: readonly Expr[];
      /** The relationships that the row has used, and that are not counted. */
      readonly excluded: readonly Relationship[];
    } & Expansion);

export const REVERSED = { out: "in", in: "out", both: "both" } as const;
