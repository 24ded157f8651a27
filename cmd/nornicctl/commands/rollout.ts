/** Tries the release of one member, while the others still have the previous one. */

import { setTimeout as pause } from "node:timers/promises";
import { sh } from "../../../pkg/base/shell.ts";
import { systemClock } from "../../../pkg/runtime/node/time.ts";
import { EXIT } from "../../exit-codes.ts";
import type { Client } from "../client.ts";
import { Failure, toFailure, usageError } from "../failure.ts";
import type { Io } from "../io.ts";
import type { CommandResult } from "../output.ts";
import { list, object, show } from "../response-fields.ts";
import { STABLE_MS, Trial, type TrialLimits, type Verdict, type View } from "./rollout-trial.ts";

/** As `--start-timeout` of `run`, so that a long migration is not interrupted. */
const TIMEOUT_MS = 600_000;
/** For a member that has just restarted. */
const READY_MS = 120_000;
const POLL_MS = 200;

export interface RolloutOptions {
  readonly timeout?: number;
  readonly stable?: number;
}

/** Moves the application to the member, and back unless it serves there; exit 2 in that case. */
export async function rollout(
  client: Client,
  id: string,
  { timeout = TIMEOUT_MS, stable = STABLE_MS }: RolloutOptions,
  io: Io,
): Promise<CommandResult> {
  const before = await awaitMember(client, id, Math.min(timeout, READY_MS), io);
  const replaced = replacementOf(before);
  if (replaced !== undefined) {
    const message = `Nothing was moved: on ${id}, ${replaced.cause}`;
    throw new Failure(EXIT.problemFound, "CONFLICT", message, replaced.next);
  }
  const moves = !before.runsEverywhere && before.leader !== id;
  if (moves) await client.admin("transfer leadership", { target: id });
  const failures = Number(before.application.failures);
  const { kind, cause: failure } = await awaitService(
    client,
    id,
    { timeout, stable, failures },
    io,
  );
  if (kind === "interrupted") {
    const message = `The release on ${id} was not tried to the end, and has not failed: ${failure}`;
    throw new Failure(EXIT.tryAgain, "NO_LEADER", message, sh`nornicctl rollout ${id}`);
  }
  // The start of an instance compares the files once more.
  const late = failure === undefined ? replacementOf(await viewOf(client, id)) : undefined;
  const cause = failure ?? late?.cause;
  if (cause === undefined) {
    const text = `the application serves on ${id}\nnext: restart the other members, one at a time\n`;
    return { exit: EXIT.ok, json: { ok: true, member: id }, text };
  }
  const back = before.runsEverywhere
    ? "the other members were not changed"
    : await moveBack(client, id, moves ? show(before.leader) : undefined, timeout, io);
  const next =
    late?.next ??
    `install the previous release on ${id}, and restart it. Its writes and migrations remain`;
  return {
    exit: EXIT.problemFound,
    json: { ok: false, member: id, cause, outcome: back },
    text: `the release on ${id} has failed: ${cause}\n${back}\nnext: ${next}\n`,
  };
}

async function viewOf(client: Client, id: string): Promise<View> {
  const status = await client.json("/cluster/status");
  const member = list(status.members).find((one) => one.id === id);
  if (member === undefined) throw usageError(`${id} is not a member`, "nornicctl member list");
  return {
    leader: object(status.leader).id,
    runsEverywhere: object(status.application).instances === "all",
    isHealthy: member.healthy === true,
    application: object(member.application),
    files: object(member.files),
  };
}

/** The member would serve the log's files in place of those that its release has installed. */
function replacementOf({ application }: View): { cause: string; next: string } | undefined {
  const sets = Array.isArray(application.replaced_sets) ? application.replaced_sets.map(show) : [];
  if (sets.length === 0) return undefined;
  return {
    cause: `the log has replaced files that may belong to the new release, and set them aside in ${sets.join(", ")}`,
    next: `on that member, run nornicctl files list --set-aside. List a release's files in NORNICDB_LOCAL_FILES, install it again, and delete the set; or replicate them with ${sh`nornicctl files publish ${sets[0] ?? "SET"}`}`,
  };
}

/** @returns undefined while the contacted node restarts */
function poll(client: Client, id: string): Promise<View | undefined> {
  return viewOf(client, id).catch((error: unknown) => {
    const { exit } = toFailure(error);
    if (exit === EXIT.unreachable || exit === EXIT.tryAgain) return undefined;
    throw error;
  });
}

/** @throws Failure unless the member is ready to run the application in time */
async function awaitMember(client: Client, id: string, timeoutMs: number, io: Io): Promise<View> {
  const deadlineMs = systemClock.monotonicMs() + timeoutMs;
  for (;;) {
    const view = await poll(client, id);
    const reason = view === undefined ? "no node responds" : obstacleOf(view, id);
    if (view !== undefined && reason === undefined) return view;
    if (systemClock.monotonicMs() >= deadlineMs) {
      const next = `start ${id} with nornic-replication run, and check nornicctl status`;
      throw new Failure(EXIT.problemFound, "CONFLICT", `Nothing was moved: ${reason}`, next);
    }
    io.progress(`waiting: ${reason}`);
    await pause(POLL_MS);
  }
}

function obstacleOf(
  { leader, isHealthy, application, files }: View,
  id: string,
): string | undefined {
  const { state = "no_command" } = application;
  if (leader === undefined) return "no member leads";
  if (state === "no_command") return `${id} has no command, or the contacted node is too old`;
  if (state === "unknown" || state === "stopping") return `${id}: ${show(application.cause)}`;
  if (files.state === "comparing" && leader !== id)
    return `${id} is comparing its files with the log`;
  return isHealthy || leader === id ? undefined : `${id} is not healthy`;
}

async function awaitService(
  client: Client,
  id: string,
  limits: TrialLimits,
  io: Io,
): Promise<Verdict> {
  const trial = new Trial(id, limits, systemClock.monotonicMs());
  for (;;) {
    const verdict = trial.observe(await poll(client, id), systemClock.monotonicMs());
    if (verdict.kind !== "pending") return verdict;
    io.progress(verdict.cause);
    await pause(POLL_MS);
  }
}

/** @returns what has become of the application */
async function moveBack(
  client: Client,
  id: string,
  previous: string | undefined,
  timeout: number,
  io: Io,
): Promise<string> {
  try {
    const { leader = id } = await viewOf(client, id);
    const transfer = (target?: string) => client.admin("transfer leadership", { target });
    const { successor } =
      leader === id ? await transfer(previous).catch(() => transfer()) : { successor: leader };
    const next = show(successor);
    const { application } = await viewOf(client, next);
    if (application.state === "unknown") return `the application has returned to ${next}`;
    const failures = Number(application.failures);
    const { cause } = await awaitService(client, next, { timeout, stable: 0, failures }, io);
    return cause === undefined
      ? `the application serves on ${next} again`
      : `the application has returned to ${next}, but fails there too: ${cause}`;
  } catch (error) {
    return `the application is still on ${id}: ${toFailure(error).message}`;
  }
}
