import { invariant } from "../../base/index.ts";
import { REGION_RULES } from "../crdt/merge/rules.ts";
import { regionModel } from "../crdt/store/region-model.ts";
import { graphModel } from "../sqlite/graph/graph-model.ts";
import type { SqliteModel } from "../sqlite/model.ts";
import type { GraphCommandRules } from "../sqlite/single-storage.ts";
import type { StoreSettings } from "./worker-messages.ts";

/** A worker receives only the model's name, because functions cannot cross threads. */
export function threadModel({ identity }: StoreSettings): SqliteModel<GraphCommandRules> {
  if (identity.model === graphModel.name) return graphModel;
  const model = regionModel(REGIONAL);
  invariant(identity.model === model.name, "a worker is started only for a known model");
  return model;
}

export const REGIONAL = { rules: REGION_RULES, resolver: undefined };
