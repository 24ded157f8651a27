import { invariant, type LogIndex, type Term, unreachable } from "../../../base/index.ts";
import {
  afterDiskCheck,
  type DiskConditions,
  diskFullReason,
  diskPressureReason,
  FULL,
  SPACE_AVAILABLE,
} from "../../core/disk-conditions.ts";
import {
  type Core,
  type CoreView,
  type Effect,
  type Input,
  isAbort,
  type Proposal,
  type Step,
} from "../../core/effects.ts";
import { type Entry, encodeLevel } from "../../ports/index.ts";
import type { StandaloneInput } from "./inputs.ts";
import {
  assertStandaloneInvariants,
  INITIAL_STATE,
  type PendingBatch,
  type StandaloneState,
} from "./state.ts";

type Of<Kind extends Input["kind"]> = Extract<Input, { kind: Kind }>;
type StandaloneStep = Step<StandaloneState>;

/** SA-2: treats the whole recovered log as committed. It is synced first, then applied. */
function onRecovered(state: StandaloneState, input: StandaloneInput): StandaloneStep {
  invariant(state.phase === "starting", "recovery must run exactly once");
  invariant(
    input.applied.index <= input.last.index,
    "the state machine must not be ahead of the log",
  );
  const term = Math.max(1, input.hard.term, input.last.term) as Term;
  const hard = { ...input.hard, term, commit: input.last.index };
  const next: StandaloneState = {
    ...state,
    term,
    last: input.last.index,
    durable: input.applied.index,
    applying: input.applied.index,
    applied: input.applied.index,
    answered: input.applied.index,
    newest: input.newest,
    commands: input.commands,
  };
  return { state: next, effects: [{ kind: "persist", seq: 0, hard, entries: [] }] };
}

/** SA-3, SA-4: appends writes at the next indexes, or refuses them with no effect. */
function onPropose(state: StandaloneState, input: Of<"propose">): StandaloneStep {
  // A command that is being replayed or drained may need its abort.
  const isExempt = state.phase !== "ready" && input.proposals.every(isAbort);
  const refusal = isExempt ? undefined : refusalOf(state);
  if (refusal !== undefined) {
    const tickets = input.proposals.map((proposal) => proposal.ticket);
    return { state, effects: [{ kind: "refuse", tickets, ...refusal }] };
  }
  if (input.proposals.length === 0) return { state, effects: [] };
  const entries = toEntries(state, input.proposals);
  const batch: PendingBatch = {
    first: (state.last + 1) as LogIndex,
    tickets: input.proposals.map((proposal) => proposal.ticket),
  };
  return {
    state: {
      ...state,
      last: (state.last + entries.length) as LogIndex,
      waiting: [...state.waiting, batch],
    },
    effects: [{ kind: "persist", seq: 0, entries }],
  };
}

function refusalOf(
  state: StandaloneState,
): Pick<Extract<Effect, { kind: "refuse" }>, "code" | "reason"> | undefined {
  if (state.phase === "starting") return { code: "NO_LEADER", reason: "the node is starting" };
  if (state.phase === "stopping") return { code: "SHUTTING_DOWN", reason: "the node is stopping" };
  const reason = diskFullReason(state.space);
  return reason === null ? undefined : { code: "OVERLOADED", reason };
}

/**
 * SA-11: converts proposals to log entries. The rules for applying entries are versioned, so the
 * first command of a new log is wrapped in an entry of kind `level` that selects the newest
 * version.
 */
function toEntries(state: StandaloneState, proposals: readonly Proposal[]): Entry[] {
  const { newest, commands, last, term } = state;
  return proposals.map(({ kind: named, payload }, offset): Entry => {
    const kind = named ?? "command";
    const index = (last + 1 + offset) as LogIndex;
    const isFirst = index === 1 && kind === "command" && newest !== undefined;
    if (!isFirst) return { index, term, kind, payload };
    return { index, term, kind: "level", payload: encodeLevel(newest, payload, { commands }) };
  });
}

/** SA-5: commits and applies, in order, the entries that an fsync has made durable. */
function onPersisted(state: StandaloneState, input: Of<"persisted">): StandaloneStep {
  // A sync may cover entries that were rolled back because the disk was full.
  const durable = Math.min(state.last, Math.max(state.durable, input.upTo)) as LogIndex;
  return applyDurable({ ...state, durable });
}

function applyDurable(state: StandaloneState): StandaloneStep {
  if (state.space.storageFull) return { state, effects: [] };
  if (state.durable > state.applying) {
    return {
      state: { ...state, applying: state.durable },
      effects: [{ kind: "apply", upTo: state.durable }],
    };
  }
  if (state.phase !== "starting" || state.applied < state.last) return { state, effects: [] };
  return {
    state: { ...state, phase: "ready" },
    effects: [{ kind: "note", event: "became_leader", reason: "the only node" }],
  };
}

/**
 * SA-6: handles a log write that failed on a full disk. The writes in it and all later ones are
 * refused, and the log stays as it was.
 */
function onPersistRefused(state: StandaloneState, input: Of<"persist_refused">): StandaloneStep {
  invariant(input.from > state.durable, "durable entries are never refused");
  const kept = state.waiting.filter((batch) => batch.first < input.from);
  const lost = state.waiting.filter((batch) => batch.first >= input.from);
  const space = { ...state.space, logFull: true };
  const refusal: Effect = {
    kind: "refuse",
    tickets: lost.flatMap((batch) => batch.tickets),
    code: "OVERLOADED",
    reason: FULL,
  };
  const last = (input.from - 1) as LogIndex;
  const next = withDiskConditions({ ...state, last, waiting: kept }, space);
  return { state: next.state, effects: [refusal, ...next.effects] };
}

/** SA-7: acknowledges a write once its effects are readable. */
function onApplied(state: StandaloneState, input: Of<"applied">): StandaloneStep {
  invariant(
    input.upTo.index <= state.applying,
    "the applied index must not exceed the requested one",
  );
  const applied = input.upTo.index;
  const answered = Math.max(state.answered, applied) as LogIndex;
  const effects: Effect[] = [];
  const waiting: PendingBatch[] = [];
  for (const batch of state.waiting) {
    const reached = Math.min(batch.tickets.length, Math.max(0, applied - batch.first + 1));
    for (let offset = 0; offset < reached; offset += 1) {
      effects.push({
        kind: "answer",
        ticket: batch.tickets[offset] as number,
        index: (batch.first + offset) as LogIndex,
        term: state.term,
        durability: "local",
      });
    }
    if (reached < batch.tickets.length) {
      waiting.push({
        first: (batch.first + reached) as LogIndex,
        tickets: reached === 0 ? batch.tickets : batch.tickets.slice(reached),
      });
    }
  }
  const caughtUp = withDiskConditions(
    { ...state, applied, answered, waiting },
    { ...state.space, storageFull: false },
  );
  const more = applyDurable(caughtUp.state);
  return { state: more.state, effects: [...effects, ...caughtUp.effects, ...more.effects] };
}

/**
 * SA-8: handles an apply that the state machine rolled back for lack of disk space. The entries are
 * replayed from the log once there is free space.
 */
function onApplyRefused(state: StandaloneState, input: Of<"apply_refused">): StandaloneStep {
  const applied = input.position.index;
  return withDiskConditions(
    { ...state, applied, applying: applied },
    { ...state.space, storageFull: true },
  );
}

function onApplyRetry(state: StandaloneState): StandaloneStep {
  if (!state.space.storageFull || state.applying !== state.applied) {
    return { state, effects: [] };
  }
  return {
    state: { ...state, applying: state.durable },
    effects: [{ kind: "apply", upTo: state.durable }],
  };
}

function onDisk(state: StandaloneState, input: Of<"disk">): StandaloneStep {
  return withDiskConditions(state, afterDiskCheck(state.space, input));
}

function withDiskConditions(state: StandaloneState, space: DiskConditions): StandaloneStep {
  const before = diskPressureReason(state.space);
  const after = diskPressureReason(space);
  const effects: Effect[] = [];
  if (before === null && after !== null) {
    effects.push({ kind: "note", event: "writes_refused", reason: after });
  }
  if (before !== null && after === null) {
    effects.push({ kind: "note", event: "writes_resumed", reason: SPACE_AVAILABLE });
  }
  return { state: { ...state, space }, effects };
}

function onStop(state: StandaloneState): StandaloneStep {
  if (state.phase === "stopping") return { state, effects: [] };
  return {
    state: { ...state, phase: "stopping" },
    effects: [{ kind: "note", event: "stopping", reason: "shutdown requested" }],
  };
}

function step(state: StandaloneState, input: Input | StandaloneInput): StandaloneStep {
  switch (input.kind) {
    case "recovered":
      return onRecovered(state, input);
    case "propose":
      return onPropose(state, input);
    case "persisted":
      return onPersisted(state, input);
    case "persist_refused":
      return onPersistRefused(state, input);
    case "applied":
      return onApplied(state, input);
    case "apply_refused":
      return onApplyRefused(state, input);
    case "apply_retry":
      return onApplyRetry(state);
    case "disk":
      return onDisk(state, input);
    case "stop":
      return onStop(state);
    default:
      return unreachable(input);
  }
}

function view(state: StandaloneState): CoreView {
  const readOnlyReason = diskPressureReason(state.space);
  return {
    role: "standalone",
    state: state.phase === "ready" && readOnlyReason !== null ? "read_only" : state.phase,
    reason: readOnlyReason,
    isLeader: state.phase === "ready",
    term: state.term,
    commitIndex: state.durable,
    appliedIndex: state.applied,
  };
}

/**
 * The replication logic of a single node, as a pure state machine: an entry is committed once it is
 * durable (rules SA-1 to SA-11).
 */
export const standaloneCore: Core<StandaloneState, StandaloneInput, never> = {
  initial: INITIAL_STATE,
  step,
  view,
  assertInvariants: assertStandaloneInvariants,
};
