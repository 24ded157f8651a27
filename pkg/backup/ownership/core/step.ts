import { invariant } from "../../../base/index.ts";
import { BACKUP_LIMITS } from "../../limits.ts";
import { HANDOVER_RULES } from "./rules.ts";
import {
  type Claim,
  type OwnershipEffect,
  type OwnershipEvent,
  type OwnershipInput,
  type OwnershipState,
  type Phase,
  type Quiet,
  type Survey,
  type Transition,
  WHOLE_TIMELINE,
} from "./state.ts";

type PhaseOf<Name> = Phase & { readonly name: Name };

const WAITING: PhaseOf<"waiting"> = { name: "waiting", isStarting: false };
const REMOVE_CLAIM: OwnershipEffect = { kind: "removeClaim" };

function to(phase: Phase, claim: Claim | undefined, ...effects: OwnershipEffect[]): Transition {
  return { phase, claim, effects };
}

function log(event: OwnershipEvent, timeline: string): OwnershipEffect {
  return { kind: "log", event, timeline };
}

export function stepOwnership(state: OwnershipState, input: OwnershipInput): Transition {
  const { phase, claim } = state;
  const unchanged = to(phase, claim);
  switch (input.kind) {
    case "surveyed":
      return onSurvey(state, input.survey, input.isNeeded);
    case "reserved":
      invariant(phase.name === "claiming", "only a claiming node reserves a timeline");
      return to({ name: "reserved", timeline: input.timeline, base: claim ?? input.base }, claim);
    case "requested": {
      const { timeline, untilMs } = input;
      if (phase.name !== "owner" || phase.timeline !== timeline) return unchanged;
      return to({ name: "releasing", timeline, untilMs }, claim, log("handover", timeline));
    }
    case "tick":
      // A release that cannot be completed must not stop writes for good.
      return phase.name === "releasing" && input.nowMs >= phase.untilMs ? reopen() : unchanged;
    case "completed":
      return release(state);
    case "abandoned":
      if (!("timeline" in phase)) return unchanged;
      return claim === undefined ? reopen() : to(WAITING, claim);
    case "failed":
      // Silence proves nothing while the store is unavailable.
      if (phase.name === "requesting") return to({ name: "requesting" }, claim);
      if (phase.name !== "waiting") return unchanged;
      return to({ name: "waiting", isStarting: phase.isStarting }, claim);
    case "refused":
      return claim === undefined ? to({ name: "claiming" }, claim) : unchanged;
    case "chosen":
      return reopen();
  }
}

/** A release may have saved its claim before it failed. */
function reopen(): Transition {
  return to({ name: "claiming", wasOwner: true }, undefined, REMOVE_CLAIM);
}

function release({ phase, claim }: OwnershipState): Transition {
  if (!("timeline" in phase)) return to(phase, claim);
  const { timeline } = phase;
  const record: OwnershipEffect = { kind: "release", timeline };
  // An owner that stops without a successor needs no claim, and can restart during an outage.
  if (phase.name === "owner") return to(phase, claim, record);
  if (claim !== undefined) return to(WAITING, claim, record);
  invariant(phase.name === "releasing", "an owner releases only an activated timeline");
  const own = { timeline, index: WHOLE_TIMELINE, granted: timeline };
  return to(WAITING, own, { kind: "saveClaim", claim: own }, record);
}

function onSurvey({ phase, claim }: OwnershipState, survey: Survey, isNeeded: boolean): Transition {
  const by = claim && HANDOVER_RULES.successorOf(claim, survey);
  if (by !== undefined) {
    const events = phase.name === "replaced" ? [] : [log("replaced", by)];
    return to({ name: "replaced", by }, claim, ...events);
  }
  if (phase.name === "requesting") return request(phase, claim, survey);
  if ("base" in phase) return checkReservation(phase, claim, survey, isNeeded);
  invariant(claim !== undefined, "an owner does not wait for another instance");
  if (claim.granted === undefined) return request({ name: "requesting" }, claim, survey);
  if (phase.name === "claiming" && phase.after === newestOf(survey)) return to(phase, claim);
  return wait(phase.name === "waiting" ? phase : WAITING, claim, survey);
}

const newestOf = ({ timelines }: Survey): string => timelines.at(-1)?.id ?? "";

function observe(quiet: Quiet | undefined, survey: Survey): Quiet {
  const signature = `${newestOf(survey)} ${survey.end.timeMs} ${survey.writer}`;
  return quiet?.signature === signature ? quiet : { signature, sinceMs: survey.endedMs };
}

/** BK-23: asks the holders to release their timelines, until they have done so or are silent. */
function request(
  phase: PhaseOf<"requesting">,
  claim: Claim | undefined,
  survey: Survey,
): Transition {
  const holders = HANDOVER_RULES.holders(survey).filter(({ isOwn }) => !isOwn);
  const running = holders.filter(({ isReleased }) => !isReleased);
  const unasked = holders.filter(({ isRequested }) => !isRequested);
  const { probedMs } = phase;
  // Successors share a probe. A response is probed again, because its writer may stop.
  const isProbeDue =
    probedMs === undefined ||
    (running.length > 0 &&
      !survey.isProbed &&
      survey.beganMs >= probedMs + BACKUP_LIMITS.reprobeMs);
  if (holders.length > 0 && (isProbeDue || unasked.length > 0)) {
    return to(
      { name: "requesting", probedMs: survey.endedMs },
      claim,
      { kind: "probe" },
      ...unasked.map(({ id }): OwnershipEffect => ({ kind: "request", timeline: id })),
      ...running.filter((one) => unasked.includes(one)).map(({ id }) => log("awaited", id)),
    );
  }
  const quiet = observe(phase.quiet, survey);
  const quietMs = survey.isProbed ? survey.beganMs - quiet.sinceMs : 0;
  if (running.length > 0 && quietMs < HANDOVER_RULES.silenceMs(survey))
    return to({ ...phase, quiet }, claim);
  const after = newestOf(survey);
  const silent = running
    .filter(({ isActivated }) => isActivated)
    .map(({ id }) => log("silent", id));
  return to({ name: "claiming", after }, claim && { ...claim, granted: after }, ...silent);
}

/** BK-24: claims the backup once no other instance is restoring it or holds a reservation. */
function wait(phase: PhaseOf<"waiting">, claim: Claim, survey: Survey): Transition {
  const quiet = observe(phase.quiet, survey);
  const quietMs = Math.max(0, survey.beganMs - quiet.sinceMs);
  if (quietMs < patienceMs(phase, claim, survey)) return to({ ...phase, quiet }, claim);
  const after = newestOf(survey);
  return to({ name: "claiming", after }, claim, ...(quietMs > 0 ? [log("resuming", after)] : []));
}

function patienceMs({ isStarting }: PhaseOf<"waiting">, claim: Claim, survey: Survey): number {
  const { timelines, holdMs } = survey;
  const newest = timelines.filter(({ sequence }) => sequence === timelines.at(-1)?.sequence);
  const others = newest.filter(({ id, isOwn }) => !isOwn && id > (claim.granted ?? ""));
  const running = others.filter(({ isReleased }) => !isReleased);
  // A restore sends no heartbeats, nor does a writer that ignores reservations.
  if (!isStarting && newest.some(({ isRequested }) => isRequested)) return holdMs;
  if (running.some(({ isFenceable }) => !isFenceable)) return holdMs;
  if (running.length > 0) return HANDOVER_RULES.silenceMs(survey);
  // Successors that have fenced each other try again before their predecessor does.
  const isBystander = others.length > 1 && others.length === newest.length;
  return isBystander ? HANDOVER_RULES.silenceMs(survey) : 0;
}

/** BK-22: runs before and after the upload that activates a timeline. */
function checkReservation(
  phase: PhaseOf<"reserved" | "activating">,
  claim: Claim | undefined,
  survey: Survey,
  isNeeded: boolean,
): Transition {
  const { timeline, base } = phase;
  const own = survey.timelines.find(({ id }) => id === timeline);
  if (!own || HANDOVER_RULES.isFenced(own, survey) || HANDOVER_RULES.successorOf(base, survey))
    return claim === undefined ? reopen() : release({ phase, claim });
  const handover = log("handover", timeline);
  if (phase.name === "activating") {
    if (!own.isRequested) return to({ name: "owner", timeline }, undefined, REMOVE_CLAIM);
    const untilMs = survey.endedMs + survey.holdMs;
    return to({ name: "releasing", timeline, untilMs }, undefined, REMOVE_CLAIM, handover);
  }
  if (isNeeded || claim === undefined) return to({ ...phase, name: "activating" }, claim);
  if (own.isRequested) return to(WAITING, claim, { kind: "release", timeline }, handover);
  return to(phase, claim);
}
