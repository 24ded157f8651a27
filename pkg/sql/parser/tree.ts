import type { Column } from "../compile/typed.js";
import type { ForeignAction } from "../tables/definition.js";

/** What a statement's text says, before anything is looked up. */
export interface Name {
  readonly text: string;
  /** As it was written, if without quotes: such names are also found in another case. */
  readonly raw?: string | undefined;
}

interface At {
  readonly position: number;
}

export interface TypeRef extends At {
  /** In lower case. */
  readonly name: string;
  readonly isArray: boolean;
  /** `varchar(20)`, `numeric(10, 2)` */
  readonly modifiers: readonly number[];
}

export type Expression = At &
  (
    | { readonly kind: "text"; readonly value: string }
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
    /** Becomes what a column holds; no text says it. */
    | { readonly kind: "assigned"; readonly of: Expression; readonly column: Column }
  );

export interface FunctionCall extends At {
  readonly kind: "call";
  readonly name: string;
  readonly arguments: readonly Expression[];
  /** `count(*)` */
  readonly isStar: boolean;
  readonly isDistinct: boolean;
  readonly order: readonly Ordering[];
  /** `WITHIN GROUP (ORDER BY …)` */
  readonly within: readonly Ordering[];
  readonly filter: Expression | null;
  readonly over: Window | Name | null;
}

export interface Window {
  readonly base: Name | null;
  readonly partition: readonly Expression[];
  readonly order: readonly Ordering[];
  /** As it stands: it has numbers and key words alone. */
  readonly frame: string;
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

export type Source = At &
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
      }
    /** Functions that stand in SELECT, not in FROM. */
    | {
        readonly kind: "beside";
        readonly calls: readonly FunctionCall[];
        readonly name: string;
      }
    | {
        readonly kind: "join";
        readonly join: "inner" | "left" | "right" | "full" | "cross";
        readonly left: Source;
        readonly right: Source;
        readonly on: Expression | null;
        /** Names of `USING`; `"natural"`: all that both have. */
        readonly using: readonly Name[] | "natural" | null;
      }
  );

export interface Alias {
  readonly name: string;
  readonly columns: readonly string[];
}

/** One `SELECT` without what orders and cuts the whole. */
export interface Core extends At {
  readonly kind: "core";
  readonly distinct: "all" | "distinct" | readonly Expression[];
  readonly targets: readonly Target[];
  readonly from: readonly Source[];
  readonly where: Expression | null;
  readonly group: readonly Expression[];
  readonly having: Expression | null;
  readonly windows: readonly { readonly name: Name; readonly window: Window }[];
}

export interface Values extends At {
  readonly kind: "values";
  readonly rows: readonly (readonly Expression[])[];
}

export interface Combined extends At {
  readonly kind: "combined";
  readonly operator: "UNION" | "UNION ALL" | "INTERSECT" | "EXCEPT";
  readonly left: Select;
  readonly right: Select;
}

export interface Select {
  readonly body: Core | Values | Combined;
  readonly with: readonly Named[];
  readonly isRecursive: boolean;
  readonly order: readonly Ordering[];
  readonly limit: Expression | null;
  readonly offset: Expression | null;
  /** `FOR UPDATE` and the like; `of` empty: all tables. */
  readonly lock?: Lock;
}

export interface Lock extends At {
  readonly of: readonly Name[];
  readonly isShared: boolean;
  readonly wait: LockWait;
}

/** What becomes of rows that others have locked. */
export type LockWait = "wait" | "nowait" | "skip";

export interface Named extends At {
  readonly alias: Alias;
  readonly select: Select;
  readonly materialized: boolean | null;
}

/** The table that a statement writes. */
export interface Written extends At {
  readonly path: readonly Name[];
  readonly alias: string | null;
  readonly with: readonly Named[];
  readonly isRecursive: boolean;
}

export interface Assignment extends At {
  readonly column: Name;
  readonly value: Expression;
}

/** `ON CONFLICT` */
export interface Conflict extends At {
  /** Columns or the name of a constraint; null: whichever it is. */
  readonly on: { readonly columns: readonly Name[] } | { readonly constraint: Name } | null;
  /** null: `DO NOTHING` */
  readonly set: readonly Assignment[] | null;
  readonly where: Expression | null;
}

export type WriteCommand =
  | {
      readonly kind: "insert";
      readonly into: Written;
      /** null: all, in their order. */
      readonly columns: readonly Name[] | null;
      /** `OVERRIDING SYSTEM VALUE` */
      readonly isOverriding: boolean;
      /** null: `DEFAULT VALUES` */
      readonly rows: Select | null;
      readonly conflict: Conflict | null;
      readonly returning: readonly Target[] | null;
    }
  | {
      readonly kind: "update";
      readonly into: Written;
      readonly set: readonly Assignment[];
      readonly from: readonly Source[];
      readonly where: Expression | null;
      readonly returning: readonly Target[] | null;
    }
  | {
      readonly kind: "delete";
      readonly into: Written;
      readonly from: readonly Source[];
      readonly where: Expression | null;
      readonly returning: readonly Target[] | null;
    };

export interface ColumnSpec extends At {
  readonly name: string;
  readonly type: TypeRef;
}

/** Columns by their names; expressions as texts, which a table keeps. */
export type ConstraintSpec = At & { readonly name: string | null } & (
    | { readonly kind: "primary" | "unique"; readonly columns: readonly string[] }
    | { readonly kind: "not-null"; readonly column: string }
    | { readonly kind: "default"; readonly column: string; readonly expression: string }
    | {
        readonly kind: "foreign";
        readonly columns: readonly string[];
        readonly parent: readonly Name[];
        /** null: its primary key. */
        readonly parentColumns: readonly string[] | null;
        readonly onDelete: ForeignAction;
        readonly onUpdate: ForeignAction;
      }
    | { readonly kind: "identity"; readonly column: string; readonly isAlways: boolean }
    | { readonly kind: "check"; readonly expression: string; readonly column: string | null }
  );

export interface CreateView extends At {
  readonly kind: "create-view";
  readonly path: readonly Name[];
  readonly columns: readonly string[];
  readonly isReplacing: boolean;
  readonly select: Select;
  /** Of the select, as it was written. */
  readonly text: string;
}

export interface DropCommand extends At {
  readonly kind: "drop-table" | "drop-index" | "drop-view";
  readonly paths: readonly (readonly Name[])[];
  readonly ifExists: boolean;
  /** Foreign keys that lead there go, too. */
  readonly isCascade: boolean;
}

export type AlterStep = At &
  (
    | {
        readonly kind: "add-column";
        readonly column: ColumnSpec;
        readonly ifNotExists: boolean;
        readonly constraints: readonly ConstraintSpec[];
      }
    | { readonly kind: "add-constraint"; readonly constraint: ConstraintSpec }
    | { readonly kind: "drop-column"; readonly column: string; readonly ifExists: boolean }
    | { readonly kind: "drop-constraint"; readonly name: string; readonly ifExists: boolean }
    | { readonly kind: "set-default"; readonly column: string; readonly expression: string | null }
    | { readonly kind: "set-not-null"; readonly column: string; readonly isNotNull: boolean }
    | {
        readonly kind: "set-type";
        readonly column: string;
        readonly type: TypeRef;
        /** null: the value that is there. */
        readonly using: Expression | null;
      }
    | { readonly kind: "add-identity"; readonly column: string; readonly isAlways: boolean }
    | { readonly kind: "drop-identity"; readonly column: string; readonly ifExists: boolean }
    | { readonly kind: "rename-column"; readonly column: string; readonly name: string }
    | { readonly kind: "rename-constraint"; readonly constraint: string; readonly name: string }
    | { readonly kind: "rename"; readonly name: string }
  );

export interface CommentCommand extends At {
  readonly kind: "comment";
  readonly path: readonly Name[];
  readonly isView: boolean;
  /** null: it is about the whole. */
  readonly column: string | null;
  /** null: there is none from now on. */
  readonly text: string | null;
}

export type DefinitionCommand =
  | CreateView
  | CommentCommand
  | {
      readonly kind: "rename-index";
      readonly path: readonly Name[];
      readonly ifExists: boolean;
      readonly name: string;
      readonly position: number;
    }
  /** Of an extension whose functions are here anyway. */
  | { readonly kind: "create-extension"; readonly position: number }
  /** What PostgreSQL wants to be told, and this server does by itself or needs not at all. */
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
      readonly path: readonly Name[];
      readonly ifExists: boolean;
      readonly steps: readonly AlterStep[];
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
  | {
      readonly kind: "create-index";
      readonly name: string | null;
      readonly path: readonly Name[];
      readonly ifNotExists: boolean;
      readonly isUnique: boolean;
      readonly columns: readonly Name[];
      /** null: it is about all rows. */
      readonly where: string | null;
      readonly position: number;
    }
  | DropCommand
  | {
      readonly kind: "truncate";
      readonly paths: readonly (readonly Name[])[];
      /** Numbers begin anew, too. */
      readonly isRestarted: boolean;
      /** Tables that refer to them are emptied, too. */
      readonly isCascade: boolean;
      readonly position: number;
    };

export interface CopyOptions {
  readonly format: "text" | "csv";
  readonly delimiter: string;
  readonly null: string;
  readonly hasHeader: boolean;
  /** null: the client encoding. */
  readonly encoding: string | null;
  readonly quote: string;
}

/** `COPY … FROM STDIN` */
export interface CopyIn extends At {
  readonly kind: "copy-in";
  readonly path: readonly Name[];
  /** null: all. */
  readonly columns: readonly Name[] | null;
  readonly options: CopyOptions;
}

/** Transaction characteristics in the order given, as names and values of their settings. */
export type TransactionModes = readonly (readonly [
  setting: "transaction_isolation" | "transaction_read_only",
  value: string,
])[];

export type Command =
  | CopyIn
  /** A function in it does more than read, or it locks rows. */
  | { readonly kind: "call"; readonly select: Select; readonly needsWriteAccess: boolean }
  | { readonly kind: "notify"; readonly channel: string; readonly payload: string }
  | WriteCommand
  | DefinitionCommand
  | { readonly kind: "select"; readonly select: Select }
  | { readonly kind: "copy"; readonly select: Select; readonly options: CopyOptions }
  | { readonly kind: "show"; readonly setting: string }
  | {
      readonly kind: "set";
      readonly setting: string;
      /** null: back to its default. */
      readonly value: string | null;
      readonly isLocal: boolean;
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
  /** Forgets prepared statements and portals, or all that a session has set; null: all of them. */
  | { readonly kind: "deallocate" | "close"; readonly name: string | null }
  | { readonly kind: "discard"; readonly what: string }
  | { readonly kind: "reset-all" }
  | { readonly kind: "listen"; readonly channel: string }
  /** null: all channels. */
  | { readonly kind: "unlisten"; readonly channel: string | null }
  | {
      readonly kind: "declare";
      readonly name: string;
      readonly select: Select;
      readonly isHeld: boolean;
    }
  /** null: all that there are. */
  /** `move` goes past rows that nobody wants to see. */
  | { readonly kind: "fetch" | "move"; readonly name: string; readonly rows: number | null }
  | { readonly kind: "empty" };
