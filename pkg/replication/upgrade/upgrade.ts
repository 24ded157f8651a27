import type { JsonValue, NodeId } from "../../base/index.ts";
import { messageOf } from "../../base/message-of.ts";
import { ReplicationError } from "../errors.ts";
import type { AdminCommand, Handler } from "../mode/mode.ts";
import type { Write, WriteResult } from "../mode/tickets.ts";
import {
  type ApplicationRules,
  encodeLevel,
  FIRST_FORMAT,
  type FormatInfo,
  floorOf,
  isBelowFloor,
  toFormat,
  VERSIONS_LEVEL,
} from "../ports/index.ts";
import { awaitsRules, negotiateRules } from "./application-rules.ts";
import type { FormatLevelCache } from "./format-level-cache.ts";
import type { InitialLevel } from "./initial-level.ts";

export interface MemberResponse {
  readonly node: NodeId;
  readonly response: JsonValue | ReplicationError;
}

export interface LinkedFormat {
  readonly name: string;
  readonly response: FormatInfo | ReplicationError;
}

/**
 * Asks each linked cluster (another cluster that receives this one's writes) for the highest format
 * level that all its members support.
 */
export type LinkedClusters = (timeoutMs: number) => Promise<readonly LinkedFormat[]>;

export interface UpgradeDeps {
  /** This node's display name. */
  readonly self: string;
  /** This node's cached format level; undefined if the state machine has no format levels. */
  readonly level:
    | (Pick<FormatLevelCache, "current"> & Partial<Pick<FormatLevelCache, "refresh">>)
    | undefined;
  /** Runs an admin command on every other member and collects the responses. */
  others(command: AdminCommand): Promise<readonly MemberResponse[]>;
  /** Returns a function that sends a command to the leader, if that is another node. */
  toLeader?(): ToLeader | undefined;
  readonly neighbours?: LinkedClusters | undefined;
  readonly initial?: Pick<InitialLevel, "isChoosing" | "settle">;
  append(write: Write): void;
}

/**
 * The admin command that queries a node's format level. A state machine without format levels
 * rejects it.
 */
export const FORMAT_QUERY: AdminCommand = { action: "format", args: {} };
const FINISH: AdminCommand = { action: "finish upgrade", args: {} };
/** Interval between automatic attempts to raise the level, in milliseconds. */
const RETRY_MS = 1_000;
/** Timeout for querying the linked clusters, in milliseconds. */
const LINKED_TIMEOUT_MS = 5_000;

type ToLeader = (command: AdminCommand) => Promise<JsonValue>;

interface MemberFormat {
  readonly node: string;
  /**
   * Whether the member supports the new format level (`ready`), runs an older release (`old`) or
   * did not respond (`silent`).
   */
  readonly state: "ready" | "old" | "silent";
  readonly level: number | null;
  readonly newest: number | null;
  readonly newestVersion?: number;
  readonly newestCommands?: string[];
  readonly reason: string | null;
}

/**
 * UP-1 to UP-5: coordinates rolling upgrades. The leader raises the format level with a log entry
 * once every member supports the new level.
 */
export class Upgrade {
  readonly #deps: UpgradeDeps;
  #lastAttemptMs = Number.NEGATIVE_INFINITY;
  #isRaising = false;
  #finishing: Promise<void> | undefined;
  /**
   * The highest format level that a linked cluster, such as another region, is known to use. This
   * cluster raises its own level to match.
   */
  #followed = 0;

  constructor(deps: UpgradeDeps) {
    this.#deps = deps;
  }

  /**
   * UP-2: the node whose client sent a command queries the members itself, because the leader's
   * release may be too old to know the command. With `brief`, the status is that of this node alone.
   */
  readonly handlers = {
    format: () => ({ ...this.#format() }),
    "upgrade status": async ({ brief }) =>
      brief === true ? { ...this.#format() } : toStatus(await this.#queryFormats()),
    "raise version": (_, isFromClient) => {
      const toLeader = isFromClient ? this.#deps.toLeader?.() : undefined;
      return toLeader ? this.#raiseAt(toLeader) : this.raiseVersion(true);
    },
    "finish upgrade": (_, isFromClient) =>
      this.#finish(isFromClient ? this.#deps.toLeader?.() : undefined),
  } satisfies Record<string, Handler>;

  #format(): FormatInfo {
    const format = this.#deps.level?.current;
    if (format !== undefined) return format;
    throw new ReplicationError("CONFLICT", "this state machine has no format levels");
  }

  /** UP-5: returns the highest level that all members of this cluster support. */
  async survey(): Promise<FormatInfo> {
    const { format, members } = await this.#queryFormats(0);
    const newest = Math.min(...members.map((member) => member.newest ?? format.level));
    return { level: format.level, newest };
  }

  /**
   * UP-5: records that a linked cluster has raised its format level, so that this cluster follows.
   * The linked cluster has already checked that this cluster's members support the level.
   */
  follow(level: number): void {
    this.#followed = Math.max(this.#followed, level);
  }

  /**
   * On the leader, follows a linked cluster's level, and raises the application's version.
   */
  tick(isLeader: boolean, nowMs: number): void {
    const format = this.#deps.level?.current;
    if (!isLeader || format === undefined) return;
    const raise = this.#dueRaise(format);
    if (raise === undefined) return;
    if (this.#isRaising || nowMs - this.#lastAttemptMs < RETRY_MS) return;
    this.#lastAttemptMs = nowMs;
    this.#isRaising = true;
    raise()
      .catch(() => {})
      .finally(() => {
        this.#isRaising = false;
      });
  }

  #dueRaise(format: FormatInfo): (() => Promise<unknown>) | undefined {
    if (format.level < Math.min(format.newest, this.#followed)) return () => this.#follow();
    if (this.#deps.initial?.isChoosing) return undefined;
    return awaitsRules(format) ? () => this.raiseVersion(false) : undefined;
  }

  /**
   * SM-7: puts into force the application's version and commands that every member supports.
   * @param isAwaited - a client waits. A cluster without any command then disregards members that
   * do not respond, so that a majority can start it at the current version.
   * @param levelMin - the format level of a new log, which all members are known to support
   */
  async raiseVersion(isAwaited: boolean, levelMin = 0): Promise<null> {
    if (isAwaited) await this.#deps.initial?.settle();
    if (!awaitsRules(this.#deps.level?.current)) return null;
    const { members } = await this.#queryFormats(0);
    await this.#deps.level?.refresh?.();
    const format = this.#deps.level?.current ?? FIRST_FORMAT;
    const level = Math.max(format.level, levelMin, VERSIONS_LEVEL);
    const counted = members.filter(
      ({ state }) => !(isAwaited && format.isEmpty && state === "silent"),
    );
    const rules = negotiateRules({ ...format, level }, counted);
    if (rules !== undefined) await this.raise(level, rules);
    return null;
  }

  /**
   * UP-1: appends a log entry that raises the format level. Every node applies later entries at the
   * new level.
   * @param isSetup - any start would repeat the entry, so it must not take a backup over
   */
  async raise(level: number, rules?: ApplicationRules, isSetup = false): Promise<void> {
    const payload = encodeLevel(level, undefined, rules);
    const response = await new Promise<WriteResult>((onResult) =>
      this.#deps.append({
        kind: "level",
        payload,
        onResult,
        ...(isSetup && { routing: { isSetup } }),
      }),
    );
    if ("refused" in response) throw response.refused;
  }

  async #raiseAt(toLeader: ToLeader): Promise<null> {
    await toLeader({ action: "raise version", args: {} });
    if (!isBelowFloor(this.#deps.level?.current)) return null;
    this.#finishing ??= finishPreviousUpgrade(toLeader).finally(() => {
      this.#finishing = undefined;
    });
    await this.#finishing;
    return null;
  }

  /**
   * Raises this cluster to the level of a linked cluster, once all members support it. Never goes
   * higher, because the linked cluster's release may not support a higher level.
   */
  async #follow(): Promise<void> {
    const level = this.#followed;
    const { members } = await this.#queryFormats(0);
    if (members.every(({ newest }) => newest !== null && newest >= level)) await this.raise(level);
  }

  async #finish(toLeader: ToLeader | undefined): Promise<JsonValue> {
    if (toLeader === undefined) await this.raiseVersion(false);
    const survey = await this.#queryFormats();
    const { format, members, neighbours } = survey;
    if (format.level >= format.newest) return { ...toStatus(survey), raised: false };
    const missing = [...members, ...neighbours].filter(({ state }) => state !== "ready");
    if (missing.length > 0) {
      const reasons = missing.map(({ node, reason }) => `${node} ${reason}`);
      throw new ReplicationError(
        "CONFLICT",
        `the format stays at level ${format.level}: ${reasons.join("; ")}`,
        { hint: remedyFor(neighbours) },
      );
    }
    if (toLeader !== undefined) return toLeader(FINISH);
    await this.raise(format.newest, negotiateRules({ ...format, level: format.newest }, members));
    return { ...toStatus(await this.#queryFormats()), raised: true };
  }

  async #queryFormats(timeoutMs: number = LINKED_TIMEOUT_MS): Promise<FormatSurvey> {
    const format = this.#format();
    const [responses, linked = []] = await Promise.all([
      this.#deps.others(FORMAT_QUERY),
      timeoutMs > 0 ? this.#deps.neighbours?.(timeoutMs) : undefined,
    ]);
    const own: MemberFormat = {
      node: this.#deps.self,
      state: "ready",
      ...toFormat(format),
      reason: null,
    };
    const others = responses.map(({ node, response }) => toMember(node, response, format.newest));
    return {
      format,
      members: [own, ...others].sort((a, b) => (a.node < b.node ? -1 : 1)),
      neighbours: linked.map(({ name, response }) => toMember(name, response, format.newest)),
    };
  }
}

/** UP-8: a leader of the previous release reaches the floor, its newest level, only on command. */
async function finishPreviousUpgrade(toLeader: ToLeader): Promise<void> {
  const format = toFormat(await toLeader(FORMAT_QUERY));
  if (!isBelowFloor(format) || format.newest > floorOf(format)) return;
  await toLeader(FINISH).catch((error: unknown) => {
    if (!(error instanceof ReplicationError && error.code === "CONFLICT")) throw error;
    throw new ReplicationError(
      "NO_LEADER",
      `this version writes at format level ${format.newest}, but the leader runs the previous one, and ${error.message}`,
      {
        hint: "start every member, or upgrade the leader; nornicctl upgrade finish on the leader raises the level",
      },
    );
  });
}

interface FormatSurvey {
  readonly format: FormatInfo;
  readonly members: readonly MemberFormat[];
  readonly neighbours: readonly MemberFormat[];
}

function remedyFor(neighbours: readonly MemberFormat[]): string {
  const lost = neighbours.length > 0 ? ", or nornicctl region give-up a lost region" : "";
  return `start the new version on every member, or remove it from the cluster${lost}`;
}

function toStatus({ format, members, neighbours }: FormatSurvey) {
  return {
    ...toFormat(format),
    members: [...members, ...neighbours].map((member) => ({ ...member })),
  };
}

/** Parses the response to `FORMAT_QUERY`; undefined if the member did not respond. */
export function reportedFormat(
  response: JsonValue | FormatInfo | ReplicationError,
): FormatInfo | undefined {
  if (!(response instanceof ReplicationError)) return toFormat(response);
  return response.code === "CONFLICT" ? FIRST_FORMAT : undefined;
}

function toMember(
  node: string,
  response: JsonValue | FormatInfo | ReplicationError,
  newest: number,
): MemberFormat {
  const reported = reportedFormat(response);
  if (reported === undefined) {
    const reason = `does not answer (${messageOf(response)})`;
    return { node, state: "silent", level: null, newest: null, reason };
  }
  if (reported.newest >= newest) return { node, state: "ready", ...reported, reason: null };
  const reason = `runs an older version, which applies up to level ${reported.newest}`;
  return { node, state: "old", ...reported, reason };
}
