import { syntaxError } from "../errors.ts";
import type { ShowFilter, ShowTarget } from "./ast.ts";

export const SHOW_TARGETS: Readonly<Record<string, ShowTarget>> = {
  INDEX: "INDEXES",
  INDEXES: "INDEXES",
  CONSTRAINT: "CONSTRAINTS",
  CONSTRAINTS: "CONSTRAINTS",
  CONFLICT: "CONFLICTS",
  CONFLICTS: "CONFLICTS",
  FUNCTION: "FUNCTIONS",
  FUNCTIONS: "FUNCTIONS",
  PROCEDURE: "PROCEDURES",
  PROCEDURES: "PROCEDURES",
  DATABASE: "DATABASES",
  DATABASES: "DATABASES",
  TRANSACTION: "TRANSACTIONS",
  TRANSACTIONS: "TRANSACTIONS",
};

const ofType = (...values: readonly string[]): ShowFilter => ({ column: "type", values });
const ofEntity = (value: string): ShowFilter => ({ column: "entityType", values: [value] });

const UNIQUENESS = ofType("UNIQUENESS", "RELATIONSHIP_UNIQUENESS");
const EXISTENCE = ofType("NODE_PROPERTY_EXISTENCE", "RELATIONSHIP_PROPERTY_EXISTENCE");
const INDEX_TYPES = ["RANGE", "TEXT", "POINT", "LOOKUP", "FULLTEXT", "VECTOR"];

/** The modifiers of each target. Null stands for one that excludes no row. */
const FILTERS: Readonly<Partial<Record<ShowTarget, Readonly<Record<string, ShowFilter | null>>>>> =
  {
    INDEXES: Object.fromEntries(INDEX_TYPES.map((type) => [type, ofType(type)])),
    CONSTRAINTS: {
      NODE: ofEntity("NODE"),
      REL: ofEntity("RELATIONSHIP"),
      RELATIONSHIP: ofEntity("RELATIONSHIP"),
      PROPERTY: null,
      UNIQUE: UNIQUENESS,
      UNIQUENESS,
      EXIST: EXISTENCE,
      EXISTENCE,
      KEY: ofType("NODE_KEY", "RELATIONSHIP_KEY"),
      TYPE: ofType("NODE_PROPERTY_TYPE", "RELATIONSHIP_PROPERTY_TYPE"),
    },
    FUNCTIONS: {
      BUILT: { column: "isBuiltIn", values: [true] },
      IN: null,
      USER: { column: "isBuiltIn", values: [false] },
      DEFINED: null,
    },
    DATABASES: {
      HOME: { column: "home", values: [true] },
      DEFAULT: { column: "default", values: [true] },
    },
  };

export const SHOW_MODIFIERS: ReadonlySet<string> = new Set([
  "ALL",
  ...Object.values(FILTERS).flatMap((filters) => Object.keys(filters)),
]);

/** @throws CypherError for a modifier that does not apply to the target */
export function showFilters(
  target: ShowTarget,
  modifiers: readonly string[],
  at: number,
): ShowFilter[] {
  return modifiers.flatMap((modifier) => {
    const filter = modifier === "ALL" ? null : FILTERS[target]?.[modifier];
    if (filter !== undefined) return filter ?? [];
    throw syntaxError("UnexpectedSyntax", `${modifier} does not apply to SHOW ${target}`, at);
  });
}
