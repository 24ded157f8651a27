import { isList, type Value } from "../../values/index.js";
import type { ShowCommand, ShowTarget } from "../parser/ast.js";
import type { CatalogRow } from "../run/context.js";
import { filterRows, operator } from "../run/row-operators.js";
import type { Row, Running } from "../run/running.js";
import type { Compiler, FunctionDefinition } from "./compiler.js";
import { describeExpression } from "./describe.js";
import { wrongType } from "./failures.js";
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
  TERMINATIONS: ["transactionId", "username", "message"],
};

/** Further columns of SHOW TRANSACTIONS, which need YIELD. */
const TRANSACTION_DETAILS = [
  "protocol",
  "metaData",
  "currentQueryStartTime",
  "currentQueryStatus",
  "currentQueryElapsedTime",
  "statusDetails",
  "resourceInformation",
  "idleTime",
];

export function compileShow(c: Compiler, show: ShowCommand, scope: Scope): Projected {
  const own = new Scope(scope.frame);
  const details = show.target === "TRANSACTIONS" && show.yield ? TRANSACTION_DETAILS : [];
  const names = [...COLUMNS[show.target], ...details];
  const columns = names.map((name) => ({ name, slot: own.declare(name, ANY).slot }));
  const idsOf = compileIds(c, show, scope);
  const list = operator(`Show${show.target}`, "", function* (input, run) {
    for (const row of input) {
      if (row === null) continue;
      for (const found of rowsOf(c, show.target, idsOf(row, run), run)) {
        if (!show.only.every(({ column, values }) => values.includes(found[column] ?? null)))
          continue;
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

function compileIds(
  c: Compiler,
  { ids, at }: ShowCommand,
  scope: Scope,
): (row: Row, run: Running) => ReadonlySet<string> | undefined {
  const compiled = ids?.map((id) => c.expression(id, scope));
  return (row, run) => {
    const values = compiled?.flatMap(({ evaluate }) => {
      const value = evaluate(row, run);
      return isList(value) ? value : [value];
    });
    const wrong = values?.find((value) => typeof value !== "string");
    if (wrong !== undefined) throw wrongType("String or List<String> as transaction id", wrong, at);
    return values && new Set(values as string[]);
  };
}

function rowsOf(
  c: Compiler,
  target: ShowTarget,
  ids: ReadonlySet<string> | undefined,
  run: Running,
): readonly CatalogRow[] {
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
    case "CONSTRAINTS":
      return catalog?.constraints?.() ?? [];
    case "DATABASES":
      return catalog?.databases?.() ?? [];
    case "TRANSACTIONS": {
      const rows = catalog?.transactions?.() ?? [];
      return rows.filter(({ transactionId }) => ids?.has(transactionId as string) ?? true);
    }
    case "TERMINATIONS":
      return catalog?.terminate === undefined ? [] : [...(ids ?? [])].map(catalog.terminate);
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
