/** APOC's listings of indexes, constraints and the values of a property. */

import { compareUtf8 } from "../../../base/index.ts";
import { float, toNumber, type Value } from "../../../storage/values/index.ts";
import type { CatalogRow } from "../context.ts";
import type { ExecutionState } from "../executor/state.ts";
import type { Procedure } from "../procedure.ts";
import { badArgument, Config, fields, optionalMap } from "./config.ts";
import { nestedQuery, nestedValue, type Pausing, quoted } from "./nested-query.ts";

/** Distinct values are counted exactly up to this number, and estimated from a sample beyond it. */
const DISTINCT_MAX = 10_000;
const NO_FAILURE = "NO FAILURE";

export const namesIn = (list: Value | undefined): readonly string[] => (list ?? []) as string[];

/** The number of entries of an index on nodes, and the share of distinct values among them. */
function* statisticsOf(index: CatalogRow, run: ExecutionState): Pausing<[number, number]> {
  const labels = namesIn(index.labelsOrTypes).map(quoted).join("|");
  const values = namesIn(index.properties).map((name) => `n.${quoted(name)}`);
  if (values.length === 0) return [0, 1];
  const isFulltext = index.type === "FULLTEXT";
  const present = values.map((value) => `${value} IS NOT NULL`).join(isFulltext ? " OR " : " AND ");
  const match = `MATCH (n:${labels}) WHERE ${present}`;
  const size = Number(yield* nestedValue(run, `${match} RETURN count(*)`));
  if (size === 0 || isFulltext || index.type === "VECTOR" || index.owningConstraint)
    return [size, 1];
  const entries = `[${values.join(", ")}] AS entry LIMIT ${DISTINCT_MAX}`;
  const distinct = Number(
    yield* nestedValue(run, `${match} WITH DISTINCT ${entries} RETURN count(*)`),
  );
  if (distinct < DISTINCT_MAX) return [size, distinct / size];
  const sampled = yield* nestedValue(run, `${match} WITH ${entries} RETURN count(DISTINCT entry)`);
  return [size, Math.max(distinct / size, Number(sampled) / DISTINCT_MAX)];
}

function headOf({ labelsOrTypes, properties }: CatalogRow): readonly Value[] {
  const labels = labelsOrTypes === null ? ["<any-labels>"] : namesIn(labelsOrTypes);
  const name = `:${labels.join(",")}(${namesIn(properties).join(",")})`;
  return [name, labels.length === 1 ? (labels[0] as string) : labels, namesIn(properties)];
}

function* listNodeRules(given: Value | undefined, run: ExecutionState) {
  const config = new Config(given, ["labels", "excludeLabels"]);
  const [included, excluded] = [config.strings("labels"), config.strings("excludeLabels")];
  if (included.length > 0 && excluded.length > 0)
    throw badArgument("Use either labels or excludeLabels, not both");
  const selected = (rules: readonly CatalogRow[] = []): CatalogRow[] =>
    rules
      .filter(({ entityType, labelsOrTypes }) => {
        const hasAny = (labels: readonly string[]) =>
          namesIn(labelsOrTypes).some((label) => labels.includes(label));
        return (
          entityType === "NODE" && (included.length > 0 ? hasAny(included) : !hasAny(excluded))
        );
      })
      .sort((a, b) => compareUtf8(String(a.labelsOrTypes), String(b.labelsOrTypes)));
  const { catalog } = run.context;
  for (const rule of selected(catalog?.constraints?.())) {
    const { type = null, createStatement = null } = rule;
    yield [...headOf(rule), "", type, NO_FAILURE, float(0), 0, float(0), createStatement];
  }
  for (const index of selected(catalog?.indexes?.())) {
    const { state = null, type = null, failureMessage, createStatement, name = null } = index;
    const [size, selectivity] = yield* statisticsOf(index, run);
    const status = [state, type, failureMessage || NO_FAILURE];
    const progress = float(toNumber(index.populationPercent as number));
    yield [
      ...headOf(index),
      ...status,
      progress,
      size,
      float(selectivity),
      createStatement ?? name,
    ];
  }
}

export const SCHEMA_LISTINGS: readonly Procedure[] = [
  {
    name: "apoc.schema.nodes",
    description: "The constraints and indexes on nodes.",
    arguments: [optionalMap("config")],
    columns: fields({
      name: "STRING",
      label: "ANY",
      properties: "LIST<STRING>",
      status: "STRING",
      type: "STRING",
      failure: "STRING",
      populationProgress: "FLOAT",
      size: "INTEGER",
      valuesSelectivity: "FLOAT",
      userDescription: "STRING",
    }),
    call: ([config], _context, _counters, run) => listNodeRules(config, run),
  },
  {
    name: "apoc.schema.properties.distinct",
    description:
      "The distinct values of a property among the nodes of a label, in ascending order.",
    arguments: fields({ label: "STRING", key: "STRING" }),
    columns: fields({ value: "LIST<ANY>" }),
    *call([label, key], _context, _counters, run) {
      if (!label || !key) throw badArgument("label and key must not be empty");
      const text = `MATCH (n:${quoted(label)}) WITH DISTINCT n.${quoted(key)} AS value
        ORDER BY value RETURN collect(value)`;
      yield* yield* nestedQuery(run, text);
    },
  },
];
