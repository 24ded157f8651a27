import type { Expression, Select, Source } from "./ast.ts";

export type Target = { readonly value: Expression; readonly alias: string | null };

/** Builds `SELECT targets FROM from WHERE where`. */
export function simpleSelect(
  targets: readonly Target[],
  from: Source,
  where: Expression | null,
): Select {
  const core = { kind: "core", distinct: "all", group: [], having: null, windows: [] } as const;
  const body = { ...core, targets, from: [from], where, position: from.position };
  return { body, with: [], isRecursive: false, order: [], limit: null, offset: null };
}
