import type { JsonValue, NodeId } from "../../base/index.ts";
import type { Logger } from "../../runtime/index.ts";
import { problem } from "../catalogue.ts";
import { ReplicationError } from "../errors.ts";
import type { AdminCommand, AdminResult } from "../mode/mode.ts";
import type { HealthProblem } from "../problem.ts";

const RETRY_MS = 1_000;

/** The settings that a failover would change if members differed, by their keys. */
export type SettingValues = { readonly [key: string]: string };

export interface SharedSettingsDeps {
  readonly own: SettingValues;
  readonly self: NodeId;
  readonly logger: Logger;
  term(): number;
  leader(): NodeId | null;
  otherMembers(): readonly NodeId[];
  nameOf(id: NodeId): string;
  request(to: NodeId, command: AdminCommand): Promise<AdminResult>;
}

/**
 * MR-69: the leader and each other member compare their settings once per term. A member that has
 * restarted asks again, which makes the leader do so too.
 */
export class SharedSettings {
  readonly #deps: SharedSettingsDeps;
  #term = -1;
  #reports = new Map<NodeId, SettingValues>();
  #dueMs = new Map<NodeId, number>();
  #logged: string | undefined;

  constructor(deps: SharedSettingsDeps) {
    this.#deps = deps;
  }

  /** Describes the differences from the first member that has any. */
  get difference(): string | undefined {
    const { own, nameOf } = this.#deps;
    for (const id of this.#counterparts()) {
      const theirs = this.#reports.get(id) ?? {};
      const texts = Object.entries(own)
        .filter(([key, value]) => (theirs[key] ?? value) !== value)
        .map(([key, value]) => `${key} is ${theirs[key]} on ${nameOf(id)} and ${value} here`);
      if (texts.length > 0) return `${texts.join("; ")}; give all members the same settings`;
    }
    return undefined;
  }

  /** BK-29: only the leader uploads, so a backup that only other members have is not written. */
  backupProblems(): HealthProblem[] {
    const { own, self, nameOf } = this.#deps;
    const members = [self, ...this.#counterparts()];
    const leader = this.#deps.leader();
    const urlOf = (id: NodeId) => (id === self ? own : this.#reports.get(id))?.["backup.url"];
    if (leader === null || urlOf(leader) !== "unset") return [];
    if (!members.some((id) => urlOf(id) === "set")) return [];
    const cause = `backup: nothing is uploaded, because the leader ${nameOf(leader)} has no backup.url`;
    const remedy = { text: "restart it with the NORNICDB_BACKUP_URL of the other members" };
    return [problem("backup_failing", cause, { remedy })];
  }

  /** On the leader: the members that have another value, or have not responded in this term. */
  unconfirmed(key: string): readonly string[] {
    const { own, nameOf } = this.#deps;
    const isConfirmed = (theirs: SettingValues | undefined): boolean =>
      theirs !== undefined && (theirs[key] ?? own[key]) === own[key];
    return this.#counterparts()
      .filter((id) => !isConfirmed(this.#reports.get(id)))
      .map(nameOf);
  }

  respond(): JsonValue {
    if (this.#deps.leader() === this.#deps.self) this.#dueMs = new Map();
    return this.#deps.own;
  }

  tick(nowMs: number): void {
    for (const id of this.#counterparts())
      if (nowMs >= (this.#dueMs.get(id) ?? nowMs)) void this.#query(id, nowMs);
  }

  async #query(id: NodeId, nowMs: number): Promise<void> {
    const reports = this.#reports;
    const dueMs = this.#dueMs.set(id, Number.POSITIVE_INFINITY);
    const response = await this.#deps.request(id, { action: "shared settings", args: {} });
    if (!(response instanceof ReplicationError)) reports.set(id, Object(response));
    else dueMs.set(id, nowMs + RETRY_MS);
    const { difference } = this;
    if (difference !== undefined && difference !== this.#logged)
      this.#deps.logger.log("warn", "settings_differ", difference);
    this.#logged = difference;
  }

  #counterparts(): readonly NodeId[] {
    const { self, term, otherMembers } = this.#deps;
    if (term() !== this.#term) {
      this.#term = term();
      this.#reports = new Map();
      this.#dueMs = new Map();
    }
    const leader = this.#deps.leader();
    if (leader === null) return [];
    return leader === self ? otherMembers() : [leader];
  }
}
