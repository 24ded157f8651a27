import type { CommandFeed } from "../../state-machine/command-feed.ts";
import { decodeEntry } from "../../state-machine/decode-entry.ts";
import { decodeCommand } from "../format/command.ts";
import { classify, pragmaOf, type StatementInfo, statementsOf } from "../sql/classify.ts";
import { withShadows } from "../sql/shadow-tables.ts";

/** The commands that change only the node's own tables. */
const INTERNAL_KINDS = ["declare", "flags", "part", "chunk", "files", "served"];

/**
 * `PRAGMA data_version` of one connection. SQLite's own counter belongs to a reader, for which every
 * commit is another connection's, and which starts again after a snapshot. This value is the log index
 * at which the connection last noticed another one's change. Where the feed no longer has the
 * entries, as after a snapshot, it assumes a change.
 */
export class DataVersion {
  readonly #feed: CommandFeed;
  /** The entries that this connection has committed and `read` has not passed, oldest first. */
  readonly #own = new Set<number>();
  #version: number;
  #seenIndex: number;
  #generation: number;

  /** @param index - the last entry that the connection sees */
  constructor(feed: CommandFeed, index: number) {
    this.#feed = feed;
    this.#seenIndex = Math.min(index, feed.position.index);
    this.#version = this.#seenIndex;
    this.#generation = feed.generation;
  }

  onCommit(index: number): void {
    this.#own.add(index);
    for (const oldest of this.#own) {
      if (oldest > Math.max(this.#seenIndex, this.#feed.base.index)) break;
      this.#own.delete(oldest);
    }
  }

  /** @param index - the last entry that the connection sees */
  read(index: number): number {
    const { position, generation } = this.#feed;
    const lastIndex = Math.min(index, position.index);
    if (this.#hasChanged(lastIndex)) this.#version = Math.max(this.#version + 1, lastIndex);
    this.#seenIndex = lastIndex;
    this.#generation = generation;
    return this.#version;
  }

  #hasChanged(lastIndex: number): boolean {
    const feed = this.#feed;
    if (feed.generation !== this.#generation) return true;
    if (this.#seenIndex < Math.min(feed.completeAfter, lastIndex)) return true;
    for (let index = Math.max(this.#seenIndex, feed.base.index) + 1; index <= lastIndex; index += 1)
      if (!this.#own.has(index) && this.#changesData(index)) return true;
    return false;
  }

  #changesData(index: number): boolean {
    const { entry, isApplied } = this.#feed.at(index);
    const decoded = isApplied ? decodeEntry(entry) : undefined;
    const command = decoded && decodeCommand(decoded.type, decoded.data);
    if (command === undefined || INTERNAL_KINDS.includes(command.body[0])) return false;
    return command.execution?.unchanged !== true;
  }
}

export function readsDataVersion(info: StatementInfo): boolean {
  return /data_version/i.test(info.sql) && withDataVersion(info, 0) !== info;
}

/** Rewrites a statement that reads the pragma, so that it shows this value. */
export function withDataVersion(info: StatementInfo, version: number): StatementInfo {
  const [tokens = []] = statementsOf(info.sql);
  const query = `SELECT ${version} AS data_version`;
  if (tokens[0]?.word === "pragma")
    return pragmaOf(tokens).name === "data_version" ? classify(query) : info;
  const isRead = tokens.some(({ name }) => name === "pragma_data_version");
  return isRead ? withShadows(info, tokens, new Map([["pragma_data_version", query]])) : info;
}
