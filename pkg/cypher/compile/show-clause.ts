import type { Value } from "../../values/index.js";
import type { ShowCommand, ShowTarget } from "../parser/ast.js";
import type { CatalogRow } from "../run/context.js";
import { filterRows, operator } from "../run/row-operators.js";
import type { Running } from "../run/running.js";
import type { Compiler, FunctionDefinition } from "./compiler.js";
import { describeExpression } from "./describe.js";
import { compileProjection, type Projected } from "./projection.js";
import { Scope } from "./scope.js";
import { ANY } from "./types.js";

/** Columns as Neo4j has them; those shown without YIELD come first. */
const COLUMNS: Readonly<Record<ShowTarget, readonly string[]>> = {
  INDEXES: [
    "id",
    "name",
    "state",
    "populationPercent",
    "type",
    "entityType",
    "labelsOrTypes",
    "properties",
    "indexProvider",
    "owningConstraint",
    "lastRead",
    "readCount",
    "trackedSince",
    "options",
    "failureMessage",
    "createStatement",
  ],
  CONSTRAINTS: [
    "id",
    "name",
    "type",
    "entityType",
    "labelsOrTypes",
    "properties",
    "ownedIndex",
    "propertyType",
    "options",
    "createStatement",
  ],
  FUNCTIONS: ["name", "category", "description", "signature", "aggregating", "isBuiltIn"],
  PROCEDURES: ["name", "description", "mode", "worksOnSystem", "signature"],
  DATABASES: [
    "name",
    "type",
    "aliases",
    "access",
    "address",
    "role",
    "writer",
    "requestedStatus",
    "currentStatus",
    "statusMessage",
    "default",
    "home",
    "constituents",
  ],
  TRANSACTIONS: [
    "database",
    "transactionId",
    "currentQueryId",
    "connectionId",
    "clientAddress",
    "username",
    "currentQuery",
    "startTime",
    "status",
    "elapsedTime",
  ],
  SETTINGS: ["name", "value", "isDynamic", "defaultValue", "description"],
  USERS: ["user", "roles", "passwordChangeRequired", "suspended", "home"],
};

export function compileShow(c: Compiler, show: ShowCommand, scope: Scope): Projected {
  const own = new Scope(scope.frame);
  const columns = COLUMNS[show.target].map((name) => ({ name, slot: own.declare(name, ANY).slot }));
  const list = operator(`Show${show.target}`, "", function* (input, run) {
    for (const row of input) {
      if (row === null) continue;
      for (const found of rowsOf(c, show.target, run)) {
        const next = row.slice();
        for (const { name, slot } of columns) next[slot] = found[name] ?? null;
        yield next;
      }
    }
  });
  if (show.yield !== undefined) {
    const projected = compileProjection(c, show.yield, own, true);
    return { ...projected, operators: [list, ...projected.operators] };
  }
  const { where } = show;
  const filter = where && filterRows(c.predicate(where, own), where.at, describeExpression(where));
  return { operators: filter ? [list, filter] : [list], scope: own, columns };
}

function rowsOf(c: Compiler, target: ShowTarget, run: Running): readonly CatalogRow[] {
  const { catalog } = run.context;
  switch (target) {
    case "FUNCTIONS":
      return c.functions.names.map((name) =>
        functionRow(c.functions.find(name) as FunctionDefinition),
      );
    case "PROCEDURES":
      return procedureRows(c);
    case "INDEXES":
      return catalog?.indexes?.() ?? indexRows(run);
    default: {
      const read = {
        CONSTRAINTS: catalog?.constraints,
        DATABASES: catalog?.databases,
        TRANSACTIONS: catalog?.transactions,
        SETTINGS: catalog?.settings,
        USERS: catalog?.users,
      }[target];
      return read?.() ?? [];
    }
  }
}

function functionRow(definition: FunctionDefinition): CatalogRow {
  const { name, category, description, aggregating = false, parameters } = definition;
  const signature = `${name}(${parameters.map((one) => one.name).join(", ")})`;
  return { name, category, description, signature, aggregating, isBuiltIn: true };
}

function procedureRows(c: Compiler): readonly CatalogRow[] {
  const named = [...c.procedures.values()].sort((a, b) => (a.name < b.name ? -1 : 1));
  return named.map(({ name, description = "", mode = "read", arguments: values, columns }) => {
    const fields = (list: typeof columns) =>
      list.map((one) => `${one.name} :: ${one.type}`).join(", ");
    const signature = `${name}(${fields(values)}) :: (${fields(columns)})`;
    return { name, description, mode: mode.toUpperCase(), worksOnSystem: false, signature };
  });
}

/** What the graph itself knows of its indexes. */
function indexRows(run: Running): readonly CatalogRow[] {
  return run.writeSet.source.indexes().map(({ label, property }, at) => ({
    id: at + 1,
    name: `index_${label}_${property}`,
    state: "ONLINE",
    populationPercent: 100 as Value,
    type: "RANGE",
    entityType: "NODE",
    labelsOrTypes: [label],
    properties: [property],
  }));
}
