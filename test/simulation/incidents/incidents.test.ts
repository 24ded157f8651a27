import assert from "node:assert/strict";
import { expect, it } from "vitest";
import { resolveOperand } from "../../../cmd/nornicctl/commands/rebuild/rebuild.ts";
import type { Plan, Remedy } from "../../../cmd/nornicctl/doctor/recovery/plan.ts";
import {
  planCopies,
  planUnreadableBackup,
} from "../../../cmd/nornicctl/doctor/recovery/plan-copies.ts";
import type { Copy } from "../../../pkg/wiring/copies/copy.ts";
import { copiesOf, type Inventory } from "../../../pkg/wiring/copies/inventory.ts";
import { seededRandom } from "../../support/index.ts";
import { repeated } from "../../support/lane-sampling.ts";
import {
  acknowledged,
  canStart,
  diverge,
  generate,
  type Line,
  type Member,
  type Model,
  recoverable,
  responding,
  visibleLines,
} from "./model.ts";
import { SET_ASIDE, stage } from "./stage.ts";

const FIRST = Number(process.env.SIM_FIRST ?? 1);
const COUNT = Number(process.env.SIM_COUNT ?? repeated(200, 2_000));
/** A node with a corrupt log has writes that the leader lacks. */
const REGRESSIONS = [1_075];

const idsOf = (line: Line): string[] => line.map(({ id }) => id);
const committedLines = (model: Model): Line[] =>
  visibleLines(model).map((line) => line.filter((one) => one.isCommitted));
const leaderOf = ({ members }: Model): Member | undefined =>
  members.find(({ state }) => state === "leader");

function hasQuorum(model: Model, counts: (peer: Member) => boolean): boolean {
  const [{ disk }, ...peers] = model.members;
  const votes = peers.filter(counts).length + Number(canStart(model, disk));
  return 2 * votes > model.members.length;
}

/**
 * Whether starting the stopped nodes brings back everything that `select` returns. A snapshot does
 * not show which of its entries were writes, so `doctor` may also insist on the other entries.
 */
function isHealthy(model: Model, select: (line: Line) => Line): boolean {
  const { members, backup, mode } = model;
  const [{ disk }] = members;
  if (disk.line.length > 0 && !canStart(model, disk)) return false;
  if (backup?.isReachable === false || members.some(({ state }) => state === "refusing"))
    return false;
  const lines = visibleLines(model).map(select);
  if (diverge(lines)) return false;
  if (leaderOf(model) || lines.flat().length === 0) return true;
  const live = [disk, ...responding(model).map((one) => one.disk)].flatMap(({ line }) => line);
  const mayVote = ({ state, disk }: Member): boolean => state === "silent" || disk.line.length > 0;
  if (live.length === 0 || (mode !== "ha_standby" && !hasQuorum(model, mayVote))) return false;
  return (
    members.some(({ state }) => state === "silent") ||
    lines.flat().every((one) => live.includes(one))
  );
}

/** Runs `nornicctl rebuild` on the staged files, with a list of entry ids as the state machine. */
async function rebuild(
  model: Model,
  inventory: Inventory,
  operands: readonly string[],
): Promise<string[]> {
  const chain: Copy[] = [];
  let state: string[] = [];
  for (const operand of operands) {
    const copy = resolveOperand(operand, chain, copiesOf(inventory).copies);
    const { last } = copy.history;
    chain.push(copy);
    if (copy.kind === "state")
      state = idsOf((linesByHolder(model).get(copy.holder) ?? []).slice(0, last));
    if (copy.name === "backup/snapshot")
      assert(
        model.backup?.objects.some(
          (one) => one.after === undefined && one.last === last && one.fate === "valid",
        ),
      );
    for await (const { entries } of copy.read?.(state.length, last) ?? [])
      state.push(...entries.map(({ payload }) => Buffer.from(payload).toString()));
  }
  const lines = [...linesByHolder(model).values()];
  assert(
    lines.some((line) => state.every((id, at) => line[at]?.id === id)),
    "mixes histories",
  );
  return state;
}

function linesByHolder({ members, backup }: Model): Map<string, Line> {
  const lines = new Map(members.map(({ id, disk }) => [id, disk.line]));
  return lines.set("backup", backup?.line ?? []).set(SET_ASIDE, members[0].setAside?.line ?? []);
}

/** @returns the entries that the node has after the remedy; undefined if it does not act here */
async function follow(
  model: Model,
  inventory: Inventory,
  { steps, next = "" }: Remedy,
): Promise<string[] | undefined> {
  const [command, ...operands] = steps?.[0]?.args ?? [];
  const [{ disk }] = model.members;
  if (command === "rebuild") return rebuild(model, inventory, operands);
  if (command === "rejoin") return idsOf((leaderOf(model) as Member).disk.line);
  if (command === "damage")
    assert(disk.log === "valid" && disk.base === 0, "repairs without a log");
  if (command === "recover") assert(canStart(model, disk), "recovers a node that cannot start");
  if (command !== undefined || next.includes("with the same flags")) return idsOf(disk.line);
  const [, peer, rest = ""] = /^on (\w), .* rebuild FILE ([^,]+)/.exec(next) ?? [];
  const applied = model.members.find(({ id }) => id === peer)?.disk.applied;
  return peer
    ? rebuild(model, inventory, [`${peer}/store:${applied}`, ...rest.split(" ")])
    : undefined;
}

/** Each acknowledged write that a holder had is kept, counted, or attributed to an unknown copy. */
function checkStatedLoss(
  model: Model,
  kept: readonly string[],
  { loses = "", steps }: Remedy,
): void {
  if (steps?.[0]?.args[0] === "damage") return;
  const [{ id: self }] = model.members;
  const uncounted = /that only (.*) had, if any/.exec(loses)?.[1]?.split(/, | and /) ?? [];
  // A leader has every write of its cluster, so a rejoin answers only for those that it can see.
  const isRejoin = steps?.[0]?.args[0] === "rejoin";
  const visible = visibleLines(model).flat();
  for (const [holder, line] of linesByHolder(model)) {
    const name =
      { [self]: "the log", backup: "the backup", [SET_ASIDE]: "a lost disk" }[holder] ?? holder;
    const [, first, last] = new RegExp(`of ${holder} \\((\\d+)\\.\\.(\\d+)\\)`).exec(loses) ?? [];
    for (const write of acknowledged(line).filter(({ id }) => !kept.includes(id))) {
      const index = line.indexOf(write) + 1;
      const isStated =
        uncounted.includes(name) || (index >= Number(first) && index <= Number(last));
      assert(
        isStated || (isRejoin && !visible.includes(write)),
        `omits ${write.id} of ${holder}: ${loses}`,
      );
    }
  }
}

/** The model after the operator has stopped the peer to which a plan refers. */
function movedTo(model: Model, peer: string): Model {
  const [own, ...others] = model.members;
  const left: Member = { ...own, state: canStart(model, own.disk) ? "running" : "silent" };
  const next = others.find(({ id }) => id === peer) as Member;
  return { ...model, members: [next, left, ...others.filter((one) => one !== next)] };
}

/** Acts as an operator who declares every silent or empty peer lost. Returns the kind of remedy. */
async function resolve(
  model: Model,
  inventory: Inventory,
  expected: Line,
  hasMoved = false,
): Promise<string> {
  const { backup, members, isOpaque, mode } = model;
  const votes = ({ state, disk }: Member): boolean => state !== "silent" && disk.line.length > 0;
  const lost = leaderOf(model)
    ? []
    : members
        .slice(1)
        .filter((one) => !votes(one))
        .map(({ id }) => id);
  const plan: Omit<Plan, "problem"> = planCopies({ ...inventory, lost, stateFlags: [] }) ?? {};
  for (const side of Object.values(plan.sides ?? {})) {
    const kept = await follow(model, inventory, side);
    if (kept !== undefined) checkStatedLoss(model, kept, side);
  }
  const kept = await follow(model, inventory, plan);
  const command = plan.steps?.[0]?.args[0] ?? "manual";
  if (kept !== undefined) {
    checkStatedLoss(model, kept, plan);
    if (command === "damage" && members.length > 1) return command;
    assert(!diverge(visibleLines(model).map(acknowledged)), "chooses between acknowledged writes");
    assert.deepEqual(
      idsOf(expected).filter((id) => !kept.includes(id)),
      [],
      "discards recoverable writes",
    );
    if (command === "rejoin" || command === "damage" || backup === undefined) return command;
    assert(
      backup.isReachable && acknowledged(backup.line).every(({ id }) => kept.includes(id)),
      "supersedes the backup",
    );
    return command;
  }
  const peer = /^(\w) has a newer log/.exec(plan.next ?? "")?.[1];
  if (peer !== undefined) {
    assert(!hasMoved || isOpaque, "refers the operator onwards");
    const moved = movedTo(model, peer);
    if (!hasMoved) await resolve(moved, await stage(moved), expected, true);
    return "referral";
  }
  const isUnreadable =
    backup !== undefined &&
    (!backup.isReachable || backup.objects.some(({ fate }) => fate !== "valid"));
  if (
    diverge(committedLines(model)) ||
    isUnreadable ||
    (isOpaque && !canStart(model, members[0].disk))
  )
    return "choice";
  // A leader's next write forks from any acknowledged write that it lacks.
  const led = leaderOf(model)?.disk.line;
  if (led && acknowledged(members[0].disk.line).some((one) => !led.includes(one))) return "choice";
  assert.equal(plan.sides, undefined, "asks without a reason");
  if (mode !== "standalone" && hasQuorum(model, votes)) return "election";
  assert.deepEqual(idsOf(expected), [], `has no remedy: ${plan.next}`);
  return "nothing left";
}

async function runIncident(seed: number): Promise<string> {
  const model = generate(seededRandom(seed));
  const inventory = await stage(model);
  const plan =
    planCopies({ ...inventory, lost: [], stateFlags: [] }) ?? planUnreadableBackup(inventory);
  if (plan === undefined) {
    assert(isHealthy(model, acknowledged), "passes a deployment that needs recovery");
    const mayBeLost = !leaderOf(model) && model.members.some(({ state }) => state === "silent");
    return mayBeLost ? resolve(model, inventory, recoverable(model)) : "healthy";
  }
  const isWell = isHealthy(model, (line) => line.filter((one) => one.isCommitted));
  assert(!isWell, `fails a healthy deployment: ${plan.problem}`);
  if (model.members.some(({ state }) => state === "silent"))
    assert(
      !plan.steps?.some(({ args }) => /rebuild|recover/.test(args[0] ?? "")),
      "ignores a silent peer",
    );
  const lost = model.members.filter(({ state }) => state === "refusing").map(({ id }) => id);
  if (lost.length === 0) return resolve(model, inventory, recoverable(model));
  assert.equal(plan.steps, undefined);
  assert.throws(() => planCopies({ ...inventory, lost, stateFlags: [] }), /still responds/);
  return "refusal";
}

it("WI-25 WI-26 NC-57 doctor recovers the writes that survive a generated incident, and states the loss", async () => {
  const outcomes: Record<string, number> = {};
  const failures: string[] = [];
  for (const seed of new Set([
    ...REGRESSIONS,
    ...Array.from({ length: COUNT }, (_, at) => FIRST + at),
  ])) {
    try {
      const outcome = await runIncident(seed);
      outcomes[outcome] = (outcomes[outcome] ?? 0) + 1;
    } catch (error) {
      failures.push(`SIM_FIRST=${seed}: ${(error as Error).message}`);
    }
  }
  if (process.env.SIM_COUNT !== undefined) process.stdout.write(`${JSON.stringify(outcomes)}\n`);
  expect(failures).toEqual([]);
  const remedies = [
    "healthy",
    "rebuild",
    "rejoin",
    "recover",
    "damage",
    "referral",
    "choice",
    "refusal",
  ];
  if (COUNT >= 200) expect(Object.keys(outcomes)).toEqual(expect.arrayContaining(remedies));
}, 600_000);
