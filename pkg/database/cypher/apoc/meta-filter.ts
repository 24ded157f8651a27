import type { Config } from "./config.ts";

export const FILTER_KEYS = [
  "includeLabels",
  "includeRels",
  "excludeLabels",
  "excludeRels",
  "labels",
  "rels",
  "excludes",
] as const;

type FilterKey = (typeof FILTER_KEYS)[number];

/** The labels and relationship types that a procedure of `apoc.meta` reports. */
export interface NameFilter {
  hasLabel(label: string): boolean;
  hasType(type: string): boolean;
}

/** `labels`, `rels` and `excludes` are APOC's older keys; the last applies to labels and types. */
export function nameFilter(config: Pick<Config<FilterKey>, "strings">): NameFilter {
  const filter = (include: readonly FilterKey[], exclude: FilterKey) => {
    const included = include.flatMap((key) => config.strings(key));
    const excluded = [...config.strings(exclude), ...config.strings("excludes")];
    return (name: string): boolean =>
      !excluded.includes(name) && (included.length === 0 || included.includes(name));
  };
  return {
    hasLabel: filter(["includeLabels", "labels"], "excludeLabels"),
    hasType: filter(["includeRels", "rels"], "excludeRels"),
  };
}
