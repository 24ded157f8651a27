import { invariant } from "../../base/index.js";
import { REGION_RULES } from "../crdt/merge/rules.js";
import { regionModel } from "../crdt/store/region-model.js";
import { graphModel } from "../sqlite/graph/graph-model.js";
import type { SqliteModel } from "../sqlite/model.js";
import type { GraphCommandRules } from "../sqlite/single-storage.js";
import type { StoreSettings } from "./worker-messages.js";

/** A worker receives only the model's name, because functions cannot cross threads. */
export function threadModel({ identity }: StoreSettings): SqliteModel<GraphCommandRules> {
  if (identity.model === graphModel.name) return graphModel;
  const model = regionModel(REGIONAL);
  invariant(identity.model === model.name, "a worker is started only for a known model");
  return model;
}

export const REGIONAL = { rules: REGION_RULES, resolver: undefined };
