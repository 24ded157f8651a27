import type { Value } from "../../../storage/values/index.ts";
import type { ExecutionState } from "../executor/state.ts";
import type { StaticType } from "../types.ts";

/** The functions that a query can call; found without regard to case. */
export interface FunctionSet {
  find(name: string): FunctionDefinition | undefined;
  readonly names: readonly string[];
}

export interface FunctionParameter {
  readonly name: string;
  /** Absent: anything. Others are refused before the query runs where that can be known. */
  readonly kinds?: readonly StaticType["kind"][];
  readonly optional?: boolean;
  /** Takes any number of values from here on. */
  readonly rest?: boolean;
}

export interface FunctionDefinition {
  readonly name: string;
  readonly category: string;
  readonly description: string;
  readonly parameters: readonly FunctionParameter[];
  readonly returns: StaticType;
  /** Called with nulls too; otherwise one null argument gives null. */
  readonly takesNull?: boolean;
  readonly aggregating?: boolean;
  /** Its result differs with each call. */
  readonly volatile?: boolean;
  call(values: readonly Value[], run: ExecutionState): Value;
}
