/**
 * Finds requests whose only effect is a transaction or a pragma that the close of their stream
 * discards. Their client expects that state in its next request, as on a local file.
 */

import { invalid } from "../sqlite/errors.ts";
import { type Control, parseControl } from "../sqlite/session/control.ts";
import { classify, pragmaOf, statementsOf } from "../sqlite/sql/classify.ts";
import { fixedPragma, isOn } from "../sqlite/sql/fixed-pragmas.ts";
import { textOf } from "../sqlite/sql/tokens.ts";
import { textsOf } from "./request-ids.ts";
import type { StreamRequest } from "./requests.ts";

/**
 * The pragmas that change results, which are all off by default. `foreign_keys` has a guard of its
 * own, and the loss of `defer_foreign_keys` can only make a statement fail.
 */
const PRAGMAS =
  /^(legacy_alter_table|recursive_triggers|ignore_check_constraints|query_only|writable_schema)$/;
/** Other texts need not be parsed. */
const MAY_SET_STATE = /begin|savepoint|pragma/i;
const MAY_BE_CONTROL = /^\s*(?:[-/;]|begin|commit|end|rollback|savepoint|release|pragma)/i;

export type DiscardedState =
  | { readonly kind: "begin" | "savepoint"; readonly isEmpty: boolean }
  | { readonly kind: "pragma"; readonly name: string };

/**
 * Assumes that the requests begin in autocommit mode, and that each of their statements succeeds.
 * @returns the state that they leave, unless they also return rows or commit a write
 */
export function discardedStateOf(requests: readonly StreamRequest[]): DiscardedState | undefined {
  if (!requests.some((one) => textsOf(one).some((sql) => MAY_SET_STATE.test(String(sql)))))
    return undefined;
  const state = new PredictedState();
  try {
    for (const sql of statementsIn(requests)) {
      const control = MAY_BE_CONTROL.test(sql) ? parseControl(sql) : undefined;
      if (control !== undefined) state.addControl(control);
      else if (!isHint(sql)) state.addStatement();
      if (state.hasEffect) return undefined;
    }
    const { discarded } = state;
    return discarded && !requests.some(returnsRows) ? discarded : undefined;
  } catch {
    // Running the requests reports the faulty statement at its position.
    return undefined;
  }
}

export function discardedStateError(state: DiscardedState): Error {
  const cause = "the request was not executed: the client closes its stream after it, which would";
  return invalid(
    state.kind === "pragma"
      ? `${cause} discard PRAGMA ${state.name}. Send the pragma with its statements, in one executeMultiple() or transaction()`
      : `${cause} roll back its ${state.kind.toUpperCase()}. Use transaction() or batch(), or commit in the same script`,
  );
}

/** The transaction and the pragmas of a connection, as its statements would leave them. */
class PredictedState {
  /** A statement has run outside a transaction, or in one that has ended. */
  hasEffect = false;
  readonly #pragmas = new Set<string>();
  /** The open savepoints, after null for `BEGIN`. */
  readonly #levels: (string | null)[] = [];
  #isEmpty = true;

  get discarded(): DiscardedState | undefined {
    const [outer] = this.#levels;
    const [name] = this.#pragmas;
    if (outer !== undefined)
      return { kind: outer === null ? "begin" : "savepoint", isEmpty: this.#isEmpty };
    return name === undefined ? undefined : { kind: "pragma", name };
  }

  addStatement(): void {
    this.#isEmpty = false;
    this.hasEffect ||= this.#levels.length === 0;
  }

  addControl(control: Control): void {
    const levels = this.#levels;
    if (control.kind === "pragma") {
      const { name, argument } = control.pragma;
      if (argument === undefined || !PRAGMAS.test(name)) return;
      if (isOn(argument)) this.#pragmas.add(name);
      else this.#pragmas.delete(name);
    } else if (control.kind === "begin") levels.push(null);
    else if (!("name" in control)) levels.length = 0;
    else {
      if (control.kind !== "savepoint")
        levels.length = Math.max(0, levels.lastIndexOf(control.name));
      if (control.kind !== "release") levels.push(control.name);
    }
    this.hasEffect ||= levels.length === 0 && !this.#isEmpty;
  }
}

function* statementsIn(requests: readonly StreamRequest[]): Generator<string, void> {
  for (const request of requests) {
    for (const sql of textsOf(request).map(String)) {
      if (request.type !== "sequence") yield sql;
      else for (const tokens of statementsOf(sql)) yield textOf(sql, tokens);
    }
  }
}

function isHint(sql: string): boolean {
  const [tokens] = MAY_BE_CONTROL.test(sql) ? statementsOf(sql) : [];
  if (tokens?.[0]?.word !== "pragma") return false;
  const { name, argument } = pragmaOf(tokens);
  return argument !== undefined && fixedPragma(name, argument) !== undefined;
}

function returnsRows(request: StreamRequest): boolean {
  return request.type !== "sequence" && textsOf(request).map(String).some(isQuery);
}

function isQuery(sql: string): boolean {
  const control = parseControl(sql);
  if (control === undefined) return classify(sql).isReadOnly && !isHint(sql);
  return control.kind === "pragma" && control.pragma.argument === undefined;
}
