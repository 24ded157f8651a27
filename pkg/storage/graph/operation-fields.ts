import { EXTENDED_FIELDS, SEARCH_FIELDS } from "../index/schema-definition.ts";
import type { Operation } from "./graph.ts";

export interface OperationFields {
  readonly needs: readonly string[];
  readonly may: readonly string[];
}

/**
 * The required and optional fields of each operation, besides `op`. Validation, the HTTP request
 * schemas and the API description are all derived from this table.
 */
export const OPERATION_FIELDS: Readonly<Record<Operation["op"], OperationFields>> = {
  put_node: { needs: ["id"], may: ["labels", "properties", "if"] },
  patch_node: { needs: ["id"], may: ["labels", "properties", "if"] },
  delete_node: { needs: ["id"], may: ["detach", "if"] },
  put_edge: { needs: ["id", "from", "to", "type"], may: ["properties", "if"] },
  patch_edge: { needs: ["id", "properties"], may: ["if"] },
  delete_edge: { needs: ["id"], may: ["if"] },
  increment_node: { needs: ["id", "property", "by"], may: ["if"] },
  increment_edge: { needs: ["id", "property", "by"], may: ["if"] },
  touch_node: { needs: ["id"], may: ["if"] },
  touch_edge: { needs: ["id"], may: ["if"] },
  check: {
    needs: ["count", "version"],
    may: ["label", "property", "value", "node", "direction", "type"],
  },
  note: { needs: ["text"], may: [] },
  create_index: { needs: ["label", "property"], may: [] },
  drop_index: { needs: ["label", "property"], may: [] },
  create_schema: {
    needs: ["name", "type", "label", "properties"],
    may: [...EXTENDED_FIELDS, ...SEARCH_FIELDS],
  },
  drop_schema: { needs: ["name"], may: [] },
};
