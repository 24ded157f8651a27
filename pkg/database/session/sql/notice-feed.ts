import { isError } from "../../../base/built-ins.ts";
import type { Position } from "../../../base/index.ts";
import type { NotificationEffect } from "../../../storage/graph/graph.ts";
import type { Change } from "../../../storage/index.ts";
import type { Health, Service } from "../../service/index.ts";
import { SQL_LIMITS } from "./limits.ts";

/** What NOTIFY has sent, through any node. */
export type SqlNotice = Omit<NotificationEffect, "kind">;

export interface NoticeSource extends Pick<Service, "changes" | "walPosition"> {
  health(): Promise<Pick<Health, "catchingUp" | "appliedIndex" | "lagEntries">>;
}

/** Reads the change stream of this node while a session listens, once for all of them. */
export class NoticeFeed {
  readonly #source: NoticeSource;
  readonly #listeners = new Set<NoticeListener>();
  #ending: AbortController | undefined;
  #opening: Promise<void> | undefined;

  constructor(source: NoticeSource) {
    this.#source = source;
  }

  /** @param wake - called when there is something to take, or notices were lost */
  listener(wake: () => void): NoticeListener {
    return new NoticeListener(this, wake);
  }

  async here(): Promise<Position> {
    return (await this.#source.walPosition()).applied;
  }

  /** The last entry whose notices precede a LISTEN: a node that catches up has yet to apply some. */
  async lastSent(here: Position): Promise<number> {
    const { catchingUp, appliedIndex, lagEntries } = await this.#source.health();
    return catchingUp ? Math.max(here.index, appliedIndex + lagEntries) : here.index;
  }

  /** The listener receives the notifications after the position. */
  async join(listener: NoticeListener, after: Position): Promise<void> {
    this.#listeners.add(listener);
    this.#opening ??= this.#open(after);
    await this.#opening;
  }

  leave(listener: NoticeListener): void {
    this.#listeners.delete(listener);
    if (this.#listeners.size === 0) this.#end();
  }

  #end(): void {
    this.#ending?.abort();
    this.#ending = undefined;
    this.#opening = undefined;
  }

  async #open(after: Position): Promise<void> {
    const ending = new AbortController();
    this.#ending = ending;
    try {
      const { signal } = ending;
      void this.#follow(await this.#source.changes({ after, follow: true, signal }), ending);
    } catch (error) {
      this.#lose(ending, error);
    }
  }

  async #follow(batches: AsyncIterable<readonly Change[]>, ending: AbortController) {
    let reason: unknown;
    try {
      for await (const batch of batches) if (!ending.signal.aborted) this.#tell(batch);
    } catch (error) {
      reason = error;
    }
    this.#lose(ending, reason);
  }

  #tell(batch: readonly Change[]): void {
    for (const { index, effects } of batch)
      for (const effect of effects)
        if (effect.kind === "notified")
          for (const listener of this.#listeners) listener.hear(effect, index);
    for (const listener of this.#listeners) listener.reach(batch.at(-1)?.index ?? 0);
  }

  /** Called when a snapshot has replaced unread changes, or the node stops. */
  #lose(ending: AbortController, error: unknown): void {
    if (this.#ending !== ending) return;
    const reason = isError(error) ? error.message : "the node stops";
    const lost = [...this.#listeners];
    this.#listeners.clear();
    this.#end();
    for (const listener of lost) listener.lose(reason);
  }
}

/** One session's notifications. If any is missed, `lost` is set. */
export class NoticeListener {
  readonly #feed: NoticeFeed;
  readonly #wake: () => void;
  /** Channels, each with the last entry from before it was listened to. */
  readonly #channels = new Map<string, number>();
  #waiting: SqlNotice[] = [];
  #waitingBytes = 0;
  #reached = 0;
  #lost: string | undefined;

  constructor(feed: NoticeFeed, wake: () => void) {
    this.#feed = feed;
    this.#wake = wake;
  }

  /** Why notices were missed. */
  get lost(): string | undefined {
    return this.#lost;
  }

  get channels(): readonly string[] {
    return [...this.#channels.keys()];
  }

  /** Index of the last change that was looked at. */
  get reached(): number {
    return this.#reached;
  }

  /** Replaces the set of channels. */
  async listen(channels: ReadonlySet<string>): Promise<void> {
    for (const channel of [...this.#channels.keys()])
      if (!channels.has(channel)) this.#channels.delete(channel);
    if (channels.size === 0) return this.close();
    const isNew = this.#channels.size === 0;
    const here = await this.#feed.here();
    const since = await this.#feed.lastSent(here);
    for (const channel of channels)
      if (!this.#channels.has(channel)) this.#channels.set(channel, since);
    if (!isNew) return;
    this.#reached = here.index;
    await this.#feed.join(this, here);
  }

  hear({ channel, payload, processId }: SqlNotice, index: number): void {
    const since = this.#channels.get(channel);
    if (since === undefined || index <= since) return;
    this.#waiting.push({ channel, payload, processId });
    this.#waitingBytes += NOTICE_BYTES + payload.length;
    if (this.#waitingBytes <= SQL_LIMITS.noticeBytesMax) return;
    this.close();
    this.lose("too many wait for the end of its transaction");
  }

  reach(index: number): void {
    this.#reached = index;
    this.#wake();
  }

  lose(reason: string): void {
    this.#lost = reason;
    this.#wake();
  }

  /** All that came since the last call. */
  take(): readonly SqlNotice[] {
    const notices = this.#waiting;
    if (notices.length === 0) return notices;
    this.#waiting = [];
    this.#waitingBytes = 0;
    return notices;
  }

  /** Idempotent. */
  close(): void {
    this.#channels.clear();
    this.#feed.leave(this);
  }
}

/** The memory of a notification, besides its payload. */
const NOTICE_BYTES = 200;
