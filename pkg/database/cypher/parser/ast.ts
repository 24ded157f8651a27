import type { Value } from "../../../storage/values/index.ts";

/** Every AST node records its offset in the query text, for error messages. */
interface Located {
  readonly at: number;
}

// ---- expressions ----

export type ComparisonOperator = "=" | "<>" | "<" | ">" | "<=" | ">=";
export type BinaryOperator =
  | ComparisonOperator
  | "+"
  | "-"
  | "*"
  | "/"
  | "%"
  | "^"
  | "||"
  | "AND"
  | "OR"
  | "XOR"
  | "IN"
  | "STARTS WITH"
  | "ENDS WITH"
  | "CONTAINS"
  | "=~";

export type Expression = Located &
  (
    | { readonly kind: "literal"; readonly value: Value }
    | { readonly kind: "parameter"; readonly name: string }
    | { readonly kind: "variable"; readonly name: string }
    | { readonly kind: "property"; readonly target: Expression; readonly key: string }
    | { readonly kind: "index"; readonly target: Expression; readonly index: Expression }
    | {
        readonly kind: "slice";
        readonly target: Expression;
        readonly from?: Expression | undefined;
        readonly to?: Expression | undefined;
      }
    | { readonly kind: "list"; readonly items: readonly Expression[] }
    | { readonly kind: "map"; readonly entries: readonly MapEntry[] }
    | {
        readonly kind: "map-projection";
        readonly target: Expression;
        readonly items: readonly ProjectionEntry[];
      }
    | { readonly kind: "unary"; readonly operator: "NOT" | "-" | "+"; readonly operand: Expression }
    | {
        readonly kind: "binary";
        readonly operator: BinaryOperator;
        readonly left: Expression;
        readonly right: Expression;
      }
    /** A chained comparison such as `a < b <= c`. It has one more operand than operators. */
    | {
        readonly kind: "comparison";
        readonly operators: readonly ComparisonOperator[];
        readonly operands: readonly Expression[];
      }
    | { readonly kind: "is-null"; readonly operand: Expression; readonly negated: boolean }
    | {
        readonly kind: "is-typed";
        readonly operand: Expression;
        readonly type: TypeName;
        readonly negated: boolean;
      }
    | {
        readonly kind: "is-normalized";
        readonly operand: Expression;
        readonly form: NormalForm;
        readonly negated: boolean;
      }
    | { readonly kind: "has-labels"; readonly target: Expression; readonly labels: LabelExpression }
    | CallExpression
    | { readonly kind: "case-subject" }
    | {
        /**
         * A CASE expression. In the simple form `CASE x WHEN 1`, `subject` is `x`, and each WHEN
         * condition refers to it through a `case-subject` AST node.
         */
        readonly kind: "case";
        readonly subject?: Expression | undefined;
        readonly branches: readonly { readonly when: Expression; readonly result: Expression }[];
        readonly otherwise?: Expression | undefined;
      }
    | {
        readonly kind: "list-comprehension";
        readonly variable: string;
        readonly list: Expression;
        readonly where?: Expression | undefined;
        readonly map?: Expression | undefined;
      }
    | {
        readonly kind: "quantifier";
        readonly quantifier: "all" | "any" | "none" | "single";
        readonly variable: string;
        readonly list: Expression;
        readonly where: Expression;
      }
    | {
        readonly kind: "reduce";
        readonly accumulator: string;
        readonly initial: Expression;
        readonly variable: string;
        readonly list: Expression;
        readonly body: Expression;
      }
    | {
        readonly kind: "pattern-comprehension";
        readonly pattern: PathPattern;
        readonly where?: Expression | undefined;
        readonly map: Expression;
      }
    /**
     * A pattern used as an expression: the predicate `(a)-->(b)`, `exists((a)-->(b))`, or the value
     * `shortestPath(…)`.
     */
    | { readonly kind: "pattern"; readonly pattern: PathPattern; readonly exists: boolean }
    | {
        readonly kind: "subquery";
        readonly form: "exists" | "count" | "collect";
        readonly query: Query;
      }
  );

export type NormalForm = "NFC" | "NFD" | "NFKC" | "NFKD";

export interface CallExpression extends Located {
  readonly kind: "call";
  /** The function name as written. Function lookup is case-insensitive. */
  readonly name: string;
  readonly distinct: boolean;
  /** True if the argument is `*`, as in `count(*)`. */
  readonly star: boolean;
  readonly arguments: readonly Expression[];
}

export interface MapEntry extends Located {
  readonly key: string;
  readonly value: Expression;
}

export type ProjectionEntry =
  | { readonly kind: "all" }
  | { readonly kind: "own-property"; readonly key: string }
  | { readonly kind: "own-variable"; readonly own: string; readonly at: number }
  | { readonly kind: "entry"; readonly key: string; readonly value: Expression };

/** A type name, as in `IS :: LIST<INTEGER>`. */
export interface TypeName {
  readonly name: string;
  readonly item?: TypeName | undefined;
  readonly notNull: boolean;
  /** The members of a union such as `INTEGER | STRING`. */
  readonly alternatives?: readonly TypeName[] | undefined;
}

// ---- patterns ----

/**
 * `$(expression)` or `$any(expression)`: labels computed per row from a string or a list of
 * strings.
 */
export interface DynamicLabels extends Located {
  readonly kind: "dynamic";
  readonly value: Expression;
  readonly how: "all" | "any";
}

/** The labels that SET adds to a node or REMOVE removes from it. */
export type LabelList = readonly (string | DynamicLabels)[];

export type LabelExpression =
  | { readonly kind: "name"; readonly name: string; readonly at: number }
  | DynamicLabels
  | { readonly kind: "any" }
  | { readonly kind: "not"; readonly operand: LabelExpression }
  | { readonly kind: "and" | "or"; readonly operands: readonly LabelExpression[] };

export interface NodePattern extends Located {
  readonly variable?: string | undefined;
  readonly labels?: LabelExpression | undefined;
  readonly properties?: Expression | undefined;
  readonly where?: Expression | undefined;
}

export interface LengthRange {
  readonly min: number;
  readonly max: number;
}

export interface EdgePattern extends Located {
  readonly variable?: string | undefined;
  readonly types?: LabelExpression | undefined;
  readonly direction: "out" | "in" | "both";
  readonly range?: LengthRange | undefined;
  readonly properties?: Expression | undefined;
  readonly where?: Expression | undefined;
}

/** A quantified path pattern such as `((a)-[r]->(b) WHERE …){1,3}`. Its variables bind to lists. */
export interface GroupPattern extends Located {
  readonly group: PathPattern;
  readonly where?: Expression | undefined;
  readonly range: LengthRange;
}

/**
 * Selects, for each pair of end nodes, the `count` shortest paths or all paths of the `count` smallest
 * lengths. `ANY k` is read as `SHORTEST k`, and `ALL SHORTEST` as `SHORTEST 1 GROUP`.
 */
export interface PathSelector {
  readonly unit: "paths" | "groups";
  readonly count: Expression;
}

export interface PathPattern extends Located {
  readonly variable?: string | undefined;
  /** Set for `shortestPath(…)` and `allShortestPaths(…)`. */
  readonly shortest?: "one" | "all" | undefined;
  readonly selector?: PathSelector | undefined;
  /** The variable and predicate of a parenthesized path, `(p = (a)-->+(b) WHERE …)`. */
  readonly subpath?: {
    readonly variable?: string | undefined;
    readonly where?: Expression | undefined;
  };
  /** The path's node patterns. There is always one more than there are edges. */
  readonly nodes: readonly NodePattern[];
  readonly edges: readonly (EdgePattern | GroupPattern)[];
}

// ---- clauses ----

export interface ProjectionItem extends Located {
  readonly expression: Expression;
  readonly alias?: string | undefined;
  /** The column's name: the alias or the text as written. */
  readonly name: string;
}

export interface SortItem {
  readonly expression: Expression;
  readonly descending: boolean;
}

export interface Projection extends Located {
  readonly distinct: boolean;
  readonly star: boolean;
  readonly items: readonly ProjectionItem[];
  readonly orderBy: readonly SortItem[];
  readonly skip?: Expression | undefined;
  readonly limit?: Expression | undefined;
  readonly where?: Expression | undefined;
}

export type SetItem = Located &
  (
    | {
        readonly kind: "property";
        readonly target: Expression;
        readonly key: string;
        readonly value: Expression;
      }
    | {
        /** An assignment to a property whose name is computed: `SET n[key] = value`. */
        readonly kind: "dynamic-property";
        readonly target: Expression;
        readonly key: Expression;
        readonly value: Expression;
      }
    | {
        readonly kind: "properties";
        readonly variable: string;
        readonly value: Expression;
        /**
         * True for `SET n += map`, which keeps the properties that the map omits; false for `SET n
         * = map`.
         */
        readonly merge: boolean;
      }
    | { readonly kind: "labels"; readonly variable: string; readonly labels: LabelList }
  );

export type RemoveItem = Located &
  (
    | { readonly kind: "property"; readonly target: Expression; readonly key: string }
    | {
        readonly kind: "dynamic-property";
        readonly target: Expression;
        readonly key: Expression;
      }
    | { readonly kind: "labels"; readonly variable: string; readonly labels: LabelList }
  );

export type Clause = Located &
  (
    | {
        readonly kind: "match";
        readonly optional: boolean;
        /** `REPEATABLE ELEMENTS`: a match may use a relationship more than once. */
        readonly repeatable: boolean;
        readonly patterns: readonly PathPattern[];
        readonly where?: Expression | undefined;
      }
    | { readonly kind: "unwind"; readonly list: Expression; readonly variable: string }
    | { readonly kind: "with" | "return"; readonly projection: Projection }
    | { readonly kind: "finish" }
    | { readonly kind: "create"; readonly patterns: readonly PathPattern[] }
    | {
        readonly kind: "merge";
        readonly pattern: PathPattern;
        /** One list of items for each SET clause. */
        readonly onCreate: readonly (readonly SetItem[])[];
        readonly onMatch: readonly (readonly SetItem[])[];
      }
    | { readonly kind: "set"; readonly items: readonly SetItem[] }
    | { readonly kind: "remove"; readonly items: readonly RemoveItem[] }
    | { readonly kind: "delete"; readonly detach: boolean; readonly items: readonly Expression[] }
    | {
        readonly kind: "foreach";
        readonly variable: string;
        readonly list: Expression;
        readonly body: readonly Clause[];
      }
    | ProcedureClause
    | SubqueryClause
    | {
        readonly kind: "load-csv";
        readonly headers: boolean;
        readonly from: Expression;
        readonly variable: string;
        readonly separator: string | undefined;
      }
    | { readonly kind: "show"; readonly show: ShowCommand }
  );

export type ClauseOf<K extends Clause["kind"]> = Extract<Clause, { kind: K }>;

export interface ProcedureClause extends Located {
  readonly kind: "procedure";
  readonly name: string;
  readonly optional: boolean;
  /**
   * The procedure's arguments. If the call has no argument list, they come from the query
   * parameters of the same names.
   */
  readonly arguments?: readonly Expression[] | undefined;
  readonly yield?:
    | "*"
    | readonly { readonly field: string; readonly name: string; readonly at: number }[]
    | undefined;
  readonly where?: Expression | undefined;
}

export interface SubqueryClause extends Located {
  readonly kind: "subquery-call";
  readonly optional: boolean;
  /**
   * The outer variables that the subquery imports: a list for `CALL (a, b) { … }`, or "*" for `CALL
   * (*)`. Without this scope clause, a leading WITH in the subquery imports them.
   */
  readonly imports?: "*" | readonly { readonly name: string; readonly at: number }[] | undefined;
  readonly query: Query;
  readonly transactions?: TransactionsOption | undefined;
}

export interface TransactionsOption extends Located {
  readonly rows?: Expression | undefined;
  readonly onError: "fail" | "break" | "continue";
  readonly report?: string | undefined;
}

export interface SingleQuery extends Located {
  readonly clauses: readonly Clause[];
}

export interface Query extends Located {
  readonly parts: readonly SingleQuery[];
  /** The UNION operators between the parts. They must be all UNION or all UNION ALL. */
  readonly unions: readonly { readonly all: boolean; readonly at: number }[];
}

// ---- commands ----

export type ShowTarget =
  | "INDEXES"
  | "CONSTRAINTS"
  | "FUNCTIONS"
  | "PROCEDURES"
  | "DATABASES"
  | "CURRENT USER"
  | "USERS"
  | "ROLES"
  | "ROLES WITH USERS"
  | "CONFLICTS"
  | "TRANSACTIONS"
  /** `TERMINATE TRANSACTIONS`, which returns rows as SHOW does. */
  | "TERMINATIONS";

export interface ShowFilter {
  readonly column: string;
  readonly values: readonly Value[];
}

export interface ShowCommand extends Located {
  readonly target: ShowTarget;
  /** A modifier such as `UNIQUENESS` in `SHOW UNIQUENESS CONSTRAINTS`, as the values that it admits. */
  readonly only: readonly ShowFilter[];
  /** Transaction ids, or a database name: each expression is a string or a list of strings. */
  readonly ids?: readonly Expression[] | undefined;
  readonly yield?: Projection | undefined;
  readonly where?: Expression | undefined;
}

/** A parsed index or constraint command. The engine's caller executes it. */
export type SchemaCommand =
  | {
      readonly kind: "create-index";
      readonly name?: string | undefined;
      readonly type: "RANGE" | "TEXT" | "POINT" | "LOOKUP" | "FULLTEXT" | "VECTOR";
      readonly entity: "node" | "relationship";
      /** Only a full-text index has several labels. A lookup index has none. */
      readonly labels: readonly string[];
      readonly properties: readonly string[];
      readonly ifNotExists: boolean;
      readonly options?: Value | undefined;
    }
  | {
      readonly kind: "create-constraint";
      readonly name?: string | undefined;
      readonly type: "UNIQUENESS" | "NODE_KEY" | "RELATIONSHIP_KEY" | "EXISTENCE" | "PROPERTY_TYPE";
      readonly entity: "node" | "relationship";
      readonly label: string;
      readonly properties: readonly string[];
      readonly propertyType?: TypeName | undefined;
      readonly ifNotExists: boolean;
      readonly options?: Value | undefined;
    }
  | {
      readonly kind: "drop-index" | "drop-constraint";
      readonly name: string;
      readonly ifExists: boolean;
    }
  | {
      /**
       * `DROP INDEX ON :Label(property)`, which identifies its target by definition, not by name.
       */
      readonly kind: "drop-described";
      readonly described: Extract<SchemaCommand, { readonly kind: `create-${string}` }>;
    };

/** A name or password: a literal, or the parameter that supplies it. */
export type UserArgument = string | { readonly parameter: string };

/** A parsed command about users or their roles. The engine's caller executes it. */
export type UserCommand =
  | {
      readonly kind: "create";
      readonly name: UserArgument;
      readonly password: UserArgument;
      readonly changeRequired: boolean;
      readonly suspended: boolean;
      readonly onConflict: "fail" | "skip" | "replace";
    }
  | {
      readonly kind: "alter";
      readonly name: UserArgument;
      readonly ifExists: boolean;
      readonly password?: UserArgument | undefined;
      readonly changeRequired?: boolean | undefined;
      readonly suspended?: boolean | undefined;
    }
  | {
      readonly kind: "change-password";
      readonly oldPassword: UserArgument;
      readonly password: UserArgument;
    }
  | {
      readonly kind: "rename";
      readonly name: UserArgument;
      readonly to: UserArgument;
      readonly ifExists: boolean;
    }
  | { readonly kind: "drop"; readonly name: UserArgument; readonly ifExists: boolean }
  | {
      readonly kind: "grant" | "revoke";
      readonly roles: readonly UserArgument[];
      readonly names: readonly UserArgument[];
    };

export interface CommandArguments {
  /** The parameter that supplies the name. */
  name?: string;
  options?: Expression;
}

export interface Statement {
  readonly mode: "run" | "explain" | "profile";
  /** The database that USE selects. */
  readonly database?: "neo4j" | "system" | undefined;
  readonly query?: Query | undefined;
  readonly command?: SchemaCommand | undefined;
  readonly userCommand?: UserCommand | undefined;
  /** The parts of the command that are evaluated at execution. */
  readonly commandArguments?: CommandArguments | undefined;
}
