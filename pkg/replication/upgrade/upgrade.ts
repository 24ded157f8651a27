import type { JsonValue, NodeId } from "../../base/index.js";
import type { Order } from "../driver/mode.js";
import type { Answer, Write } from "../driver/tickets.js";
import { ReplicationError } from "../errors.js";
import { encodeLevel, FIRST_FORMAT, type FormatFacts, toFormat } from "../ports/index.js";
import type { LevelInForce } from "./level-in-force.js";

export interface MemberAnswer {
  readonly node: NodeId;
  readonly answer: JsonValue | ReplicationError;
}

/** Other clusters that are told what this one writes, and what all members of each can apply. */
export type Neighbours = (
  patienceMs: number,
) => Promise<readonly { readonly name: string; readonly answer: FormatFacts | ReplicationError }[]>;

export interface UpgradeParts {
  /** This node as operators call it. */
  readonly self: string;
  /** Missing: the state machine has no format levels. */
  readonly level: Pick<LevelInForce, "facts"> | undefined;
  /** What each other member answers to an order for itself. */
  others(order: Order): Promise<readonly MemberAnswer[]>;
  readonly neighbours?: Neighbours | undefined;
  append(write: Write): void;
}

/** What nodes ask each other; a program from before there were levels knows no such order. */
const FORMAT = "format";
/** Between two attempts to raise the level without an order, in milliseconds. */
const PAUSE_MS = 1_000;
/** Longest that neighbours are waited for, in milliseconds. */
const NEIGHBOURS_MS = 5_000;
/** A founder's first entry of its own is at most here; see RA-9 and HA-4. */
const FOUNDING_INDEX_MAX = 2;

interface MemberFormat {
  readonly node: string;
  /** `silent`: it did not answer, so nobody knows. */
  readonly state: "ready" | "old" | "silent";
  readonly level: number | null;
  readonly newest: number | null;
  readonly reason: string | null;
}

/**
 * UP-1 to UP-5: the format level, which the leader raises by a log entry once every member can apply
 * what comes after it.
 */
export class Upgrade {
  readonly #parts: UpgradeParts;
  #askedMs = Number.NEGATIVE_INFINITY;
  #isDeclined = false;
  #isRaising = false;
  /** Of a neighbour that has raised it. */
  #followed = 0;

  constructor(parts: UpgradeParts) {
    this.#parts = parts;
  }

  /** This node's own answer to the others; undefined for an action that is none of these. */
  tell(action: string): JsonValue | undefined {
    const facts = this.#parts.level?.facts;
    return action === FORMAT && facts !== undefined ? { ...facts } : undefined;
  }

  /** What a leader is ordered; undefined for an action that is none of these. */
  work(action: string, args?: Order["args"]): (() => Promise<JsonValue>) | undefined {
    return this.begin(action, undefined, args);
  }

  /**
   * UP-2: every node asks the members itself, for the leader may be one that knows no such order.
   * @param toLeader - has another node, which leads, carry it out
   * @param args - `brief`: the level alone, for which nobody is asked
   * @returns undefined for an action that is none of these
   */
  begin(
    action: string,
    toLeader: (() => Promise<JsonValue>) | undefined,
    args: Order["args"] = {},
  ): (() => Promise<JsonValue>) | undefined {
    const facts = this.#parts.level?.facts;
    if (action === "upgrade status" && args.brief === true && facts !== undefined) {
      return async () => ({ ...facts });
    }
    if (action === "upgrade status") return async () => toAnswer(await this.#look());
    if (action === "finish upgrade") return () => this.#finish(toLeader);
    return undefined;
  }

  /** UP-5: what all members of this cluster can apply. */
  async survey(): Promise<FormatFacts> {
    const { facts, members } = await this.#look(0);
    const newest = Math.min(...members.map((member) => member.newest ?? facts.level));
    return { level: facts.level, newest };
  }

  /** UP-5: a neighbour is at that level, which it was raised to once all here could apply it. */
  follow(level: number): void {
    this.#followed = Math.max(this.#followed, level);
  }

  /**
   * UP-4: who founds a cluster raises it by itself, as far as the oldest member allows.
   * @param readyIndex - of this node's leadership; null: it does not lead
   */
  tick(readyIndex: number | null, nowMs: number): void {
    const isFounder = readyIndex !== null && readyIndex <= FOUNDING_INDEX_MAX;
    if (!isFounder) this.#isDeclined = false;
    const facts = this.#parts.level?.facts;
    if (readyIndex === null || facts === undefined || facts.level >= facts.newest) return;
    const follows = this.#followed > facts.level;
    if (!follows && (!isFounder || this.#isDeclined)) return;
    if (this.#isRaising || nowMs - this.#askedMs < PAUSE_MS) return;
    this.#askedMs = nowMs;
    this.#isRaising = true;
    (follows ? this.#follow() : this.#raiseNewCluster())
      .catch(() => {})
      .finally(() => {
        this.#isRaising = false;
      });
  }

  /** UP-1: everybody applies differently from that entry on. */
  async raise(level: number): Promise<void> {
    const answer = await new Promise<Answer>((onAnswer) =>
      this.#parts.append({ kind: "level", payload: encodeLevel(level), onAnswer }),
    );
    if ("refused" in answer) throw answer.refused;
  }

  /** Raises no further than the neighbour did: it may run a version that cannot apply more. */
  async #follow(): Promise<void> {
    const level = this.#followed;
    const { members } = await this.#look(0);
    if (members.every(({ newest }) => newest !== null && newest >= level)) await this.raise(level);
  }

  /** Raises a new cluster to the highest level that all members and neighbours can apply. */
  async #raiseNewCluster(): Promise<void> {
    const { facts, members, neighbours } = await this.#look();
    const all = [...members, ...neighbours];
    const level = Math.min(...all.map(({ newest }) => newest ?? facts.newest));
    if (level > facts.level) {
      if (all.some(({ state }) => state === "silent")) return;
      await this.raise(level);
    }
    this.#isDeclined = level < facts.newest;
  }

  async #finish(toLeader: (() => Promise<JsonValue>) | undefined): Promise<JsonValue> {
    const look = await this.#look();
    const { facts, members, neighbours } = look;
    if (facts.level >= facts.newest) return { ...toAnswer(look), raised: false };
    const missing = [...members, ...neighbours].filter(({ state }) => state !== "ready");
    if (missing.length > 0) {
      const reasons = missing.map(({ node, reason }) => `${node} ${reason}`);
      const lost = neighbours.length === 0 ? "" : ", or nornicctl region give-up a lost region";
      throw new ReplicationError(
        "CONFLICT",
        `the format stays at level ${facts.level}: ${reasons.join("; ")}`,
        { hint: `start the new version on every member, or remove it from the cluster${lost}` },
      );
    }
    if (toLeader !== undefined) return toLeader();
    await this.raise(facts.newest);
    return { ...toAnswer(await this.#look()), raised: true };
  }

  async #look(patienceMs: number = NEIGHBOURS_MS): Promise<Look> {
    const facts = this.#parts.level?.facts;
    if (facts === undefined) {
      throw new ReplicationError("CONFLICT", "this state machine has no format levels");
    }
    const [answers, told = []] = await Promise.all([
      this.#parts.others({ action: FORMAT, args: {} }),
      patienceMs > 0 ? this.#parts.neighbours?.(patienceMs) : undefined,
    ]);
    const own: MemberFormat = { node: this.#parts.self, state: "ready", ...facts, reason: null };
    const others = answers.map(({ node, answer }) => toMember(node, answer, facts.newest));
    return {
      facts,
      members: [own, ...others].sort((a, b) => (a.node < b.node ? -1 : 1)),
      neighbours: told.map(({ name, answer }) => toMember(name, answer, facts.newest)),
    };
  }
}

interface Look {
  readonly facts: FormatFacts;
  readonly members: readonly MemberFormat[];
  readonly neighbours: readonly MemberFormat[];
}

function toAnswer({ facts, members, neighbours }: Look) {
  return { ...facts, members: [...members, ...neighbours].map((member) => ({ ...member })) };
}

function toMember(
  node: string,
  answer: JsonValue | FormatFacts | ReplicationError,
  newest: number,
): MemberFormat {
  if (answer instanceof ReplicationError && answer.code !== "CONFLICT") {
    const reason = `does not answer (${answer.message})`;
    return { node, state: "silent", level: null, newest: null, reason };
  }
  const its = answer instanceof ReplicationError ? FIRST_FORMAT : toFormat(answer);
  if (its.newest >= newest) return { node, state: "ready", ...its, reason: null };
  const reason = `runs an older version, which applies up to level ${its.newest}`;
  return { node, state: "old", ...its, reason };
}
