import type { Operation, Value } from "./operation.ts";

/** A minimized counterexample for a key that is not linearizable. */
export interface Explanation {
  readonly key: string;
  /** The number of operations invoked before the first inexplicable response. */
  readonly prefixOperations: number;
  /** The operation whose response ends the shortest non-linearizable prefix. */
  readonly last: Operation;
  /**
   * A minimal set of contradictory operations, in invocation order. Any proper subset is
   * linearizable if all other operations are treated as optional.
   */
  readonly core: readonly Operation[];
  /** False if a limit was reached: the prefix and the core are valid, but may not be minimal. */
  readonly isSmallest: boolean;
  readonly text: string;
}

/** Checks sub-histories of one key within a step budget. */
export interface Oracle {
  /** True only for a definite violation. An undecided search gives false. */
  isViolated(operations: readonly Operation[]): boolean;
  /** True once the budget is exhausted. */
  readonly isExhausted: boolean;
  /** True if a search was, or may have been, undecided. */
  readonly wasCutShort: boolean;
}

/** @param operations - the history of one key, known not to be linearizable */
export function explain(operations: readonly Operation[], oracle: Oracle): Explanation {
  const { prefix, last } = smallestPrefix(operations, oracle);
  const core = smallestCore(prefix, oracle).sort((a, b) => a.invokedAt - b.invokedAt);
  const isSmallest = !oracle.wasCutShort;
  const info = { key: last.key, prefixOperations: prefix.length, last, core, isSmallest };
  return { ...info, text: textOf(info, operations) };
}

/** Linearizability is prefix-closed, so binary search finds the shortest violating prefix. */
function smallestPrefix(
  operations: readonly Operation[],
  oracle: Oracle,
): { readonly prefix: readonly Operation[]; readonly last: Operation } {
  const returns = operations
    .filter(isDefinite)
    .sort((a, b) => a.returnedAt - b.returnedAt || a.invokedAt - b.invokedAt);
  let low = 0;
  let high = returns.length - 1;
  while (low < high) {
    const middle = (low + high) >> 1;
    if (oracle.isViolated(until(operations, returns[middle]!.returnedAt))) high = middle;
    else low = middle + 1;
  }
  const last = returns[low]!;
  return { prefix: until(operations, last.returnedAt), last };
}

/** The history as it was known at time `at`, without later responses. */
function until(operations: readonly Operation[], at: number): Operation[] {
  return operations
    .filter(({ invokedAt }) => invokedAt <= at)
    .flatMap((operation) => (operation.returnedAt <= at ? [operation] : open(operation)));
}

/** Removes an operation's response: a read is dropped, and a write's outcome becomes unknown. */
function open(operation: Operation): Operation[] {
  if (operation.call === "read") return [];
  if (operation.outcome.kind === "refused") return [operation];
  return [{ ...operation, outcome: { kind: "unknown", reason: "no response yet" } }];
}

/** Removes an operation's response and its precondition, which keeps the search small. */
function relaxed(operation: Operation): Operation[] {
  const { call, key, client, invokedAt, returnedAt } = operation;
  if (call === "read" || operation.outcome.kind === "mismatch") return [];
  const rest = { key, client, invokedAt, returnedAt } as const;
  const outcome = { kind: "unknown", reason: "left open" } as const;
  if (call === "delete" || operation.value === null) return [{ call: "delete", ...rest, outcome }];
  return [{ call: "write", ...rest, value: operation.value, outcome }];
}

function isDefinite({ outcome }: Operation): boolean {
  return outcome.kind !== "unknown" && outcome.kind !== "refused" && outcome.kind !== "failed";
}

/**
 * Delta debugging: removes responses in ever smaller groups while the rest remains contradictory.
 * Early responses go first, because the contradiction is usually near the end of the prefix.
 */
function smallestCore(prefix: readonly Operation[], oracle: Oracle): Operation[] {
  let core = prefix.filter(isDefinite).sort((a, b) => a.returnedAt - b.returnedAt);
  for (let size = core.length >> 1; size >= 1; size >>= 1) {
    for (let at = 0; at < core.length && !oracle.isExhausted;) {
      const rest = [...core.slice(0, at), ...core.slice(at + size)];
      const kept = new Set(rest);
      const weaker = prefix.flatMap((operation) =>
        !isDefinite(operation) || kept.has(operation) ? [operation] : relaxed(operation),
      );
      if (oracle.isViolated(weaker)) core = rest;
      else at += size;
    }
  }
  return core;
}

const CORE_LINES_MAX = 40;

function textOf(info: Omit<Explanation, "text">, all: readonly Operation[]): string {
  const { key, prefixOperations, last, core, isSmallest } = info;
  const width = `${Math.max(...core.map(({ returnedAt }) => returnedAt))}`.length;
  const hint = hintFor(last, all);
  const more = core.length - CORE_LINES_MAX;
  return [
    `key "${key}" is not linearizable: no order explains its first ${prefixOperations} of ${all.length} operations`,
    `  first response that cannot be linearized: ${describe(last)}`,
    ...(hint === undefined ? [] : [`  because ${hint}`]),
    `  these ${core.length} contradict each other, whatever else happened or not${isSmallest ? "" : " (fewer may do: a limit was reached)"}:`,
    ...core.slice(0, CORE_LINES_MAX).map((operation) => {
      const from = `${operation.invokedAt}`.padStart(width);
      const to = `${operation.returnedAt}`.padStart(width);
      return `    [${from}, ${to}] ${describe(operation)}`;
    }),
    ...(more > 0 ? [`    and ${more} more`] : []),
  ].join("\n");
}

/** Explains the violations that are obvious without a search. */
function hintFor(last: Operation, all: readonly Operation[]): string | undefined {
  if (last.call !== "read" || last.outcome.kind !== "value") return undefined;
  const { value } = last.outcome;
  const writers = all.filter((operation) => "value" in operation && operation.value === value);
  const shown = JSON.stringify(value);
  if (writers.length === 0) return `no operation wrote ${shown}`;
  const possible = writers.filter(({ outcome }) => "refused" !== outcome.kind);
  if (possible.length === 0) return `every write of ${shown} was refused`;
  if (possible.every(({ outcome }) => outcome.kind === "mismatch")) {
    return `the condition of every write of ${shown} did not hold`;
  }
  if (possible.every(({ invokedAt }) => invokedAt > last.returnedAt)) {
    return `every write of ${shown} began after it was read`;
  }
  return undefined;
}

/** Formats an operation, without its timestamps. */
export function describe(operation: Operation): string {
  return `${operation.client} ${callOf(operation)} → ${outcomeOf(operation)}`;
}

function callOf(operation: Operation): string {
  switch (operation.call) {
    case "read":
    case "delete":
      return operation.call;
    case "write":
      return `write ${show(operation.value)}`;
    case "cas": {
      const { expect, value } = operation;
      const condition =
        "value" in expect
          ? `it is ${show(expect.value)}`
          : "version" in expect
            ? `its version is ${expect.version}`
            : expect.exists
              ? "it exists"
              : "it is absent";
      return `if ${condition}, ${value === null ? "delete" : `write ${show(value)}`}`;
    }
  }
}

function outcomeOf({ outcome }: Operation): string {
  const version = "version" in outcome && outcome.version !== undefined ? outcome.version : null;
  const at = version === null ? "" : ` at version ${version}`;
  switch (outcome.kind) {
    case "value":
      return `${show(outcome.value)}${at}`;
    case "done": {
      const existed = "existed" in outcome ? outcome.existed : undefined;
      return `done${at}${existed === undefined ? "" : existed ? ", it existed" : ", it was absent"}`;
    }
    case "absent":
    case "mismatch":
      return outcome.kind;
    case "failed":
    case "refused":
    case "unknown":
      return `${outcome.kind} (${outcome.reason})`;
  }
}

function show(value: Value): string {
  return JSON.stringify(value);
}
