import type { Column } from "../compile/typed.ts";
import type { IndexKey, ReferentialAction } from "../tables/definition.ts";
import type { StoredLiteral } from "./stored-literal.ts";

/** An identifier, before name resolution. */
export interface Name {
  readonly text: string;
  /**
   * The original spelling of an unquoted identifier. Such identifiers also match
   * case-insensitively.
   */
  readonly raw?: string | undefined;
}

interface Located {
  readonly position: number;
}

export interface TypeRef extends Located {
  /** The type name, in lower case. */
  readonly name: string;
  readonly isArray: boolean;
  /** Type modifiers, as in `varchar(20)` or `numeric(10, 2)`. */
  readonly modifiers: readonly number[];
}

export type Expression = Located &
  (
    | { readonly kind: "text"; readonly value: string; readonly stored?: StoredLiteral }
    | { readonly kind: "number"; readonly value: string }
    | { readonly kind: "boolean"; readonly value: boolean }
    | { readonly kind: "null" | "default" }
    | { readonly kind: "parameter"; readonly index: number }
    | { readonly kind: "column"; readonly path: readonly Name[] }
    | { readonly kind: "all"; readonly of: readonly Name[] }
    | {
        readonly kind: "operator";
        readonly operator: string;
        readonly left: Expression | null;
        readonly right: Expression;
      }
    | { readonly kind: "and" | "or"; readonly parts: readonly Expression[] }
    | { readonly kind: "not"; readonly of: Expression }
    | {
        readonly kind: "is";
        readonly of: Expression;
        readonly what: "null" | "true" | "false" | "unknown";
        readonly isNot: boolean;
      }
    | {
        readonly kind: "distinct";
        readonly left: Expression;
        readonly right: Expression;
        readonly isNot: boolean;
      }
    | {
        readonly kind: "in";
        readonly of: Expression;
        readonly items: readonly Expression[] | Select;
        readonly isNot: boolean;
      }
    | {
        readonly kind: "each";
        readonly operator: string;
        readonly left: Expression;
        readonly right: Expression | Select;
        readonly isAll: boolean;
      }
    | {
        readonly kind: "case";
        readonly of: Expression | null;
        readonly branches: readonly { readonly when: Expression; readonly result: Expression }[];
        readonly otherwise: Expression | null;
      }
    | { readonly kind: "cast"; readonly of: Expression; readonly type: TypeRef }
    | FunctionCall
    | { readonly kind: "subquery" | "exists" | "array-of"; readonly select: Select }
    | { readonly kind: "array" | "row"; readonly items: readonly Expression[] }
    | { readonly kind: "item"; readonly of: Expression; readonly index: Expression }
    /** An assignment cast to a column's type. Only the compiler generates it. */
    | { readonly kind: "assigned"; readonly of: Expression; readonly column: Column }
  );

export interface FunctionCall extends Located {
  readonly kind: "call";
  readonly name: string;
  readonly arguments: readonly Expression[];
  /** True if the argument is `*`, as in `count(*)`. */
  readonly isStar: boolean;
  readonly isDistinct: boolean;
  readonly order: readonly Ordering[];
  /** The sort keys of `WITHIN GROUP (ORDER BY …)`. */
  readonly within: readonly Ordering[];
  readonly filter: Expression | null;
  readonly over: Window | Name | null;
}

export interface Window {
  readonly base: Name | null;
  readonly partition: readonly Expression[];
  readonly order: readonly Ordering[];
  readonly frame: Frame | null;
}

export interface Frame extends Located {
  readonly mode: "rows" | "range" | "groups";
  readonly start: FrameBound;
  readonly end: FrameBound;
  readonly exclusion: "no others" | "current row" | "group" | "ties";
}

export interface FrameBound {
  readonly direction: "preceding" | "current row" | "following";
  /** Null for UNBOUNDED and CURRENT ROW. */
  readonly offset: Expression | null;
}

export interface Ordering {
  readonly by: Expression;
  readonly isDescending: boolean;
  readonly nulls: "first" | "last" | null;
}

export interface Target {
  readonly value: Expression;
  readonly alias: string | null;
}

export type Source = Located &
  (
    | { readonly kind: "relation"; readonly path: readonly Name[]; readonly alias: Alias | null }
    | {
        readonly kind: "select";
        readonly select: Select;
        readonly alias: Alias | null;
        readonly isLateral: boolean;
      }
    | {
        readonly kind: "call";
        readonly call: FunctionCall;
        readonly alias: Alias | null;
        readonly hasOrdinality: boolean;
        /** It is part of a stored view. */
        readonly isStored: boolean;
      }
    | {
        readonly kind: "join";
        readonly join: "inner" | "left" | "right" | "full" | "cross";
        readonly left: Source;
        readonly right: Source;
        readonly on: Expression | null;
        /** The columns of `USING`, or `"natural"` for all common columns. */
        readonly using: readonly Name[] | "natural" | null;
        /** Of a join in parentheses. It hides the names of the joined tables. */
        readonly alias?: Alias | null;
      }
  );

export interface Alias {
  readonly name: string;
  readonly columns: readonly string[];
}

/** A `SELECT` without its WITH, ORDER BY, LIMIT and locking clauses. */
export interface SelectCore extends Located {
  readonly kind: "core";
  readonly distinct: "all" | "distinct" | readonly Expression[];
  readonly targets: readonly Target[];
  readonly from: readonly Source[];
  readonly where: Expression | null;
  readonly group: readonly Expression[];
  readonly having: Expression | null;
  readonly windows: readonly { readonly name: Name; readonly window: Window }[];
}

export interface Values extends Located {
  readonly kind: "values";
  readonly rows: readonly (readonly Expression[])[];
}

export interface SetOperation extends Located {
  readonly kind: "combined";
  readonly operator: `${"UNION" | "INTERSECT" | "EXCEPT"}${"" | " ALL"}`;
  readonly left: Select;
  readonly right: Select;
}

export interface Select {
  readonly body: SelectCore | Values | SetOperation;
  readonly with: readonly CommonTableExpression[];
  readonly isRecursive: boolean;
  readonly order: readonly Ordering[];
  readonly limit: Expression | null;
  readonly offset: Expression | null;
  /** The locking clause, such as `FOR UPDATE`. An empty `of` means all tables. */
  readonly lock?: Lock;
}

export interface Lock extends Located {
  readonly of: readonly Name[];
  readonly isShared: boolean;
  readonly wait: LockWait;
}

/** The wait policy for rows that another transaction has locked. */
export type LockWait = "wait" | "nowait" | "skip";

export interface CommonTableExpression extends Located {
  readonly alias: Alias;
  readonly select: Select;
  readonly materialized: boolean | null;
}

/** The target table of an INSERT, UPDATE or DELETE. */
export interface TargetTable extends Located {
  readonly path: readonly Name[];
  readonly alias: string | null;
  readonly with: readonly CommonTableExpression[];
  readonly isRecursive: boolean;
}

export interface Assignment extends Located {
  readonly column: Name;
  readonly value: Expression;
}

/** The `ON CONFLICT` clause of an INSERT. */
export interface OnConflict extends Located {
  /** The conflict target; null matches every unique constraint. */
  readonly on:
    | { readonly keys: readonly Expression[]; readonly where: Expression | null }
    | { readonly constraint: Name }
    | null;
  /** The assignments of `DO UPDATE SET`; null for `DO NOTHING`. */
  readonly set: readonly Assignment[] | null;
  readonly where: Expression | null;
}

export type WriteCommand =
  | {
      readonly kind: "insert";
      readonly into: TargetTable;
      /** The target columns; null means all columns, in table order. */
      readonly columns: readonly Name[] | null;
      /** `OVERRIDING SYSTEM VALUE` */
      readonly isOverriding: boolean;
      /** The query or VALUES list that supplies the rows; null for `DEFAULT VALUES`. */
      readonly rows: Select | null;
      readonly conflict: OnConflict | null;
      readonly returning: readonly Target[] | null;
    }
  | {
      readonly kind: "update";
      readonly into: TargetTable;
      readonly set: readonly Assignment[];
      readonly from: readonly Source[];
      readonly where: Expression | null;
      readonly returning: readonly Target[] | null;
    }
  | {
      readonly kind: "delete";
      readonly into: TargetTable;
      readonly from: readonly Source[];
      readonly where: Expression | null;
      readonly returning: readonly Target[] | null;
    };

export interface ColumnSpec extends Located {
  readonly name: string;
  readonly type: TypeRef;
  readonly collation?: "C" | "POSIX" | undefined;
}

/** The options of CREATE or ALTER SEQUENCE, or of an identity column. Null selects the default. */
export interface SequenceSpec {
  readonly type?: TypeRef;
  readonly start?: bigint;
  readonly restart?: bigint | null;
  readonly increment?: bigint;
  readonly min?: bigint | null;
  readonly max?: bigint | null;
  readonly cache?: bigint;
  readonly isCyclic?: boolean;
  /** The column of `OWNED BY`, with its table; null for `NONE`. */
  readonly owner?: readonly Name[] | null;
  /** `SEQUENCE NAME` of an identity column. */
  readonly name?: string;
}

interface IdentitySpec {
  readonly column: string;
  readonly isAlways: boolean;
  readonly options: SequenceSpec;
}

/** The clauses that unique constraints share with CREATE INDEX. */
export interface IndexOptions {
  readonly included?: readonly string[];
  readonly areNullsEqual?: boolean;
}

export interface IndexKeySpec extends Omit<IndexKey, "value"> {
  readonly value: { readonly column: string } | { readonly expression: string };
}

/** A parsed constraint. Expressions stay source text, which the table definition stores. */
export type ConstraintSpec = Located & { readonly name: string | null } & (
    | ({ readonly kind: "primary" | "unique"; readonly columns: readonly string[] } & IndexOptions)
    | { readonly kind: "not-null"; readonly column: string }
    | { readonly kind: "default"; readonly column: string; readonly expression: string }
    | {
        readonly kind: "foreign";
        readonly columns: readonly string[];
        readonly parent: readonly Name[];
        /** The referenced columns; null means the primary key of the referenced table. */
        readonly parentColumns: readonly string[] | null;
        readonly onDelete: ReferentialAction;
        readonly onUpdate: ReferentialAction;
      }
    | ({ readonly kind: "identity" } & IdentitySpec)
    | { readonly kind: "check"; readonly expression: string; readonly column: string | null }
  );

export interface CreateView extends Located {
  readonly kind: "create-view";
  readonly path: readonly Name[];
  readonly columns: readonly string[];
  readonly isReplacing: boolean;
  readonly select: Select;
  /** The source text of the view's defining query. */
  readonly text: string;
}

export interface DropCommand extends Located {
  readonly kind: "drop-table" | "drop-index" | "drop-view" | "drop-sequence";
  readonly paths: readonly (readonly Name[])[];
  readonly ifExists: boolean;
  /** CASCADE: also drop dependent views and foreign keys. */
  readonly isCascade: boolean;
}

export type AlterAction = Located &
  (
    | {
        readonly kind: "add-column";
        readonly column: ColumnSpec;
        readonly ifNotExists: boolean;
        readonly constraints: readonly ConstraintSpec[];
      }
    | {
        readonly kind: "add-constraint";
        readonly constraint: ConstraintSpec;
        readonly isNotValid: boolean;
      }
    /** `ADD PRIMARY KEY` or `ADD UNIQUE`, `USING INDEX`. */
    | {
        readonly kind: "adopt-index";
        readonly index: string;
        readonly name: string | null;
        readonly isPrimary: boolean;
      }
    | {
        readonly kind: "drop-column";
        readonly column: string;
        readonly ifExists: boolean;
        readonly isCascade: boolean;
      }
    | {
        readonly kind: "drop-constraint";
        readonly name: string;
        readonly ifExists: boolean;
        readonly isCascade: boolean;
      }
    | { readonly kind: "validate-constraint"; readonly name: string }
    /** An action that changes nothing, such as `OWNER TO`: relations have no owners. */
    | { readonly kind: "keep"; readonly column?: string }
    | { readonly kind: "set-default"; readonly column: string; readonly expression: string | null }
    | { readonly kind: "set-not-null"; readonly column: string; readonly isNotNull: boolean }
    | {
        readonly kind: "set-type";
        readonly column: string;
        readonly type: TypeRef;
        /** The USING expression; null casts the existing value. */
        readonly using: Expression | null;
        readonly collation: ColumnSpec["collation"];
      }
    | ({ readonly kind: "add-identity" } & IdentitySpec)
    | {
        readonly kind: "set-identity";
        readonly column: string;
        readonly isAlways: boolean | undefined;
        readonly options: SequenceSpec;
      }
    | { readonly kind: "drop-identity"; readonly column: string; readonly ifExists: boolean }
    | { readonly kind: "rename-column"; readonly column: string; readonly name: string }
    | { readonly kind: "rename-constraint"; readonly constraint: string; readonly name: string }
    | { readonly kind: "rename"; readonly name: string }
  );

export interface CommentCommand extends Located {
  readonly kind: "comment";
  readonly path: readonly Name[];
  readonly target: "table" | "view" | "sequence" | "index" | "schema" | "column" | "constraint";
  /** The column or constraint of the relation that `path` names. */
  readonly member: string | null;
  /** The text of `COMMENT ON`; null removes the existing comment. */
  readonly text: string | null;
}

export type DdlCommand =
  | CreateView
  | CommentCommand
  | {
      readonly kind: "rename-index";
      readonly path: readonly Name[];
      readonly ifExists: boolean;
      readonly name: string;
      readonly position: number;
    }
  /** A command that changes nothing, such as CREATE EXTENSION for functions that are built in. */
  | {
      readonly kind: "no-op";
      readonly tag: string;
      /** A schema that must exist. */
      readonly schema?: string;
      readonly position: number;
    }
  | {
      readonly kind: "create-sequence";
      readonly path: readonly Name[];
      readonly ifNotExists: boolean;
      readonly options: SequenceSpec;
      readonly position: number;
    }
  | {
      readonly kind: "alter-sequence";
      readonly path: readonly Name[];
      readonly ifExists: boolean;
      readonly options: SequenceSpec;
      readonly position: number;
    }
  /** ANALYZE and VACUUM only check that the tables exist; no manual maintenance is needed. */
  | {
      readonly kind: "maintain";
      readonly tag: "ANALYZE" | "VACUUM";
      readonly paths: readonly (readonly Name[])[];
      readonly position: number;
    }
  | {
      readonly kind: "create-schema";
      readonly name: string;
      readonly ifNotExists: boolean;
      readonly position: number;
    }
  | {
      readonly kind: "drop-schema";
      readonly names: readonly string[];
      readonly ifExists: boolean;
      readonly isCascade: boolean;
      readonly position: number;
    }
  | {
      readonly kind: "alter-table";
      /** ALTER TABLE also accepts a view or a sequence. */
      readonly target: "table" | "view" | "sequence";
      readonly path: readonly Name[];
      readonly ifExists: boolean;
      readonly steps: readonly AlterAction[];
      readonly position: number;
    }
  | {
      readonly kind: "create-table";
      readonly path: readonly Name[];
      readonly ifNotExists: boolean;
      readonly columns: readonly ColumnSpec[];
      readonly constraints: readonly ConstraintSpec[];
      readonly position: number;
    }
  | (IndexOptions & {
      readonly kind: "create-index";
      readonly name: string | null;
      readonly path: readonly Name[];
      readonly ifNotExists: boolean;
      readonly isUnique: boolean;
      readonly method: string;
      readonly keys: readonly IndexKeySpec[];
      /** The predicate of a partial index, or null. */
      readonly where: string | null;
      readonly position: number;
    })
  | DropCommand
  | {
      readonly kind: "truncate";
      readonly paths: readonly (readonly Name[])[];
      /** True for `RESTART IDENTITY`, which resets the sequences of the truncated tables. */
      readonly isRestarted: boolean;
      /** CASCADE: also truncate the referencing tables. */
      readonly isCascade: boolean;
      readonly position: number;
    };

export interface CopyOptions {
  readonly format: "text" | "csv";
  readonly delimiter: string;
  readonly null: string;
  /** `match` also checks the names in the header of the input. */
  readonly header: boolean | "match";
  /** The `ENCODING` option of COPY; null means the client encoding. */
  readonly encoding: string | null;
  readonly quote: string;
  readonly escape: string;
  readonly forceQuote: readonly string[] | "all";
  readonly forceNotNull: readonly string[];
  readonly forceNull: readonly string[];
}

/** `COPY … FROM STDIN` */
export interface CopyIn extends Located {
  readonly kind: "copy-in";
  readonly path: readonly Name[];
  /** The columns that the input supplies; null means all columns. */
  readonly columns: readonly Name[] | null;
  readonly options: CopyOptions;
  readonly where: Expression | null;
}

/**
 * Transaction modes, such as `READ ONLY`, in statement order. Each is a pair of the equivalent
 * setting's name and its value.
 */
export type TransactionModes = readonly (readonly [
  setting: "transaction_isolation" | "transaction_read_only" | "transaction_deferrable",
  value: string,
])[];

/** PostgreSQL's table-level lock modes, weakest first. */
export const TABLE_LOCK_MODES = [
  "access share",
  "row share",
  "row exclusive",
  "share update exclusive",
  "share",
  "share row exclusive",
  "exclusive",
  "access exclusive",
] as const;

export type TableLockMode = (typeof TABLE_LOCK_MODES)[number];

/** `LOCK TABLE`. The session rejects it outside a transaction block, with `25P01`. */
export interface LockTable extends Located {
  readonly kind: "lock-table";
  /** The names as written; see `resolveLockTable`. */
  readonly tables: readonly (readonly Name[])[];
  readonly mode: TableLockMode;
  readonly noWait: boolean;
}

export type Command =
  | CopyIn
  | LockTable
  /**
   * A SELECT that locks rows, calls a function that changes state or needs the session
   * (`SessionCall`), or names `pg_stat_activity`.
   */
  | { readonly kind: "call"; readonly select: Select; readonly needsWriteAccess: boolean }
  | { readonly kind: "notify"; readonly channel: string; readonly payload: string }
  | WriteCommand
  | DdlCommand
  | { readonly kind: "select"; readonly select: Select }
  | { readonly kind: "copy"; readonly select: Select; readonly options: CopyOptions }
  | { readonly kind: "show"; readonly setting: string }
  | {
      readonly kind: "set";
      readonly setting: string;
      /** The setting's new value; null resets it to its default. */
      readonly value: string | null;
      readonly isLocal: boolean;
      /** The statement is RESET, and not `SET … TO DEFAULT`. */
      readonly isReset?: boolean;
    }
  | { readonly kind: "begin"; readonly modes: TransactionModes }
  | {
      readonly kind: "set-transaction";
      readonly modes: TransactionModes;
      /** `SET SESSION CHARACTERISTICS`: the defaults for later transactions. */
      readonly isDefault: boolean;
      readonly isLocal: boolean;
    }
  | { readonly kind: "commit" | "rollback"; readonly chain: boolean }
  | { readonly kind: "savepoint" | "release" | "rollback-to"; readonly name: string }
  /** DEALLOCATE of a prepared statement, or CLOSE of a cursor. A null name means ALL. */
  | { readonly kind: "deallocate" | "close"; readonly name: string | null }
  | { readonly kind: "discard"; readonly what: string }
  | { readonly kind: "reset-all" }
  | { readonly kind: "listen"; readonly channel: string }
  /** UNLISTEN. A null channel stands for `UNLISTEN *`. */
  | { readonly kind: "unlisten"; readonly channel: string | null }
  | {
      readonly kind: "declare";
      readonly name: string;
      readonly select: Select;
      readonly isHeld: boolean;
    }
  /** `rows` is null for ALL. */
  | { readonly kind: "fetch" | "move"; readonly name: string; readonly rows: number | null }
  | { readonly kind: "empty" };
