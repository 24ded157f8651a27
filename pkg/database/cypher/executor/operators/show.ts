import type { Value } from "../../../../storage/values/index.ts";
import type { CatalogRow } from "../../context.ts";
import { wrongType } from "../../failures.ts";
import type { FunctionDefinition } from "../../functions/definition.ts";
import type { ShowTarget } from "../../parser/ast.ts";
import type { StepOf } from "../../planner/plan.ts";
import type { Compiler } from "../compiler.ts";
import { type Operator, perRow, ROW } from "../cursor.ts";
import type { ExecutionState } from "../state.ts";

export function compileShow(
  { target, only, ids, results, at }: StepOf<"show">,
  c: Compiler,
): Operator {
  const compiled = ids?.map(c.expression);
  const idsOf = (run: ExecutionState): ReadonlySet<string> | undefined => {
    const values = compiled?.flatMap((evaluate) => evaluate(run.row, run));
    const wrong = values?.find((value) => typeof value !== "string");
    if (wrong !== undefined) throw wrongType("String or List<String>", wrong, at);
    return values && new Set(values as string[]);
  };
  return perRow(function* (run) {
    for (const found of rowsOf(c, target, idsOf(run), run)) {
      if (!only.every(({ column, values }) => values.includes(found[column] ?? null))) continue;
      for (const { name, slot } of results) run.row[slot] = found[name] ?? null;
      yield ROW;
    }
  });
}

function rowsOf(
  c: Compiler,
  target: ShowTarget,
  ids: ReadonlySet<string> | undefined,
  run: ExecutionState,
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
    case "CONFLICTS":
      return catalog?.conflicts?.() ?? [];
    case "DATABASES": {
      const names = ids && [...ids].map((name) => name.toLowerCase());
      return (catalog?.databases?.() ?? []).filter(
        ({ name }) => names?.includes(name as string) ?? true,
      );
    }
    case "CURRENT USER":
      return catalog?.currentUser === undefined ? [] : [catalog.currentUser()];
    case "USERS":
      return catalog?.users?.() ?? [];
    case "ROLES":
    case "ROLES WITH USERS":
      return catalog?.roles?.(target === "ROLES WITH USERS") ?? [];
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
  return named.map((procedure) => {
    const { name, description = "", mode = "read", arguments: values, columns } = procedure;
    const { worksOnSystem = false } = procedure;
    const fields = (list: typeof columns) =>
      list.map((one) => `${one.name} :: ${one.type}`).join(", ");
    const signature = `${name}(${fields(values)}) :: (${fields(columns)})`;
    return { name, description, mode: mode.toUpperCase(), worksOnSystem, signature };
  });
}

/** What the graph itself knows of its indexes. */
function indexRows(run: ExecutionState): readonly CatalogRow[] {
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
