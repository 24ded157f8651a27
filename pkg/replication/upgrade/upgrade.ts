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

/**
 * Queries the linked clusters, which receive this one's writes, for the format all their members
 * support.
 */
export type Neighbours = (
  patienceMs: number,
) => Promise<readonly { readonly name: string; readonly answer: FormatFacts | ReplicationError }[]>;

export interface UpgradeParts {
  /** This node's display name. */
  readonly self: string;
  /** Undefined if the state machine has no format levels. */
  readonly level: Pick<LevelInForce, "facts"> | undefined;
  /** Runs an admin command on every other member and collects the responses. */
  others(order: Order): Promise<readonly MemberAnswer[]>;
  readonly neighbours?: Neighbours | undefined;
  append(write: Write): void;
}

/** The action that queries a node's format. Versions without format levels reject it. */
const FORMAT = "format";
/** Interval between automatic attempts to raise the level, in milliseconds. */
const PAUSE_MS = 1_000;
/** Timeout for querying the linked clusters, in milliseconds. */
const NEIGHBOURS_MS = 5_000;
/** The first leader of a new cluster starts its term at or below this index; see RA-9 and HA-4. */
const FOUNDING_INDEX_MAX = 2;

interface MemberFormat {
  readonly node: string;
  /** `silent`: the member did not respond, so its version is unknown. */
  readonly state: "ready" | "old" | "silent";
  readonly level: number | null;
  readonly newest: number | null;
  readonly reason: string | null;
}

/**
 * UP-1 to UP-5: coordinates rolling upgrades. The leader raises the format level with a log entry
 * once every member supports the new level.
 */
export class Upgrade {
  readonly #parts: UpgradeParts;
  #askedMs = Number.NEGATIVE_INFINITY;
  #isDeclined = false;
  #isRaising = false;
  /** The highest level that a linked cluster has raised. */
  #followed = 0;

  constructor(parts: UpgradeParts) {
    this.#parts = parts;
  }

  /** Answers a peer's format query. Returns undefined for other actions. */
  tell(action: string): JsonValue | undefined {
    const facts = this.#parts.level?.facts;
    return action === FORMAT && facts !== undefined ? { ...facts } : undefined;
  }

  /** Resolves an upgrade command on the leader. Returns undefined for other actions. */
  work(action: string, args?: Order["args"]): (() => Promise<JsonValue>) | undefined {
    return this.begin(action, undefined, args);
  }

  /**
   * UP-2: resolves an upgrade command. The receiving node queries the members itself, because the
   * leader may be too old to know the command.
   * @param toLeader - forwards the command, if another node is the leader
   * @param args - with `brief`, returns only the local level without querying members
   * @returns undefined for other actions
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

  /** UP-5: returns the highest level that all members of this cluster support. */
  async survey(): Promise<FormatFacts> {
    const { facts, members } = await this.#look(0);
    const newest = Math.min(...members.map((member) => member.newest ?? facts.level));
    return { level: facts.level, newest };
  }

  /**
   * UP-5: records the level of a linked cluster, which checked this one's members before raising
   * it.
   */
  follow(level: number): void {
    this.#followed = Math.max(this.#followed, level);
  }

  /**
   * UP-4: the first leader of a new cluster raises the level automatically, as far as the oldest
   * member allows.
   * @param readyIndex - the first index of this node's term as leader; null if it is not the leader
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

  /** UP-1: appends the entry from which all nodes apply at the new level. */
  async raise(level: number): Promise<void> {
    const answer = await new Promise<Answer>((onAnswer) =>
      this.#parts.append({ kind: "level", payload: encodeLevel(level), onAnswer }),
    );
    if ("refused" in answer) throw answer.refused;
  }

  /** Raises no further than the linked cluster did, since its version may not support more. */
  async #follow(): Promise<void> {
    const level = this.#followed;
    const { members } = await this.#look(0);
    if (members.every(({ newest }) => newest !== null && newest >= level)) await this.raise(level);
  }

  /** Raises a new cluster to the highest level that all members and linked clusters support. */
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
