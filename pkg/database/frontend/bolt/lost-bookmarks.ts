import { hash } from "node:crypto";
import type { Logger } from "../../../runtime/index.ts";
import { parseBookmark, type ReplicationError } from "../../service/index.ts";
import type { Queries } from "../../session/index.ts";
import { BoltError } from "./failures.ts";
import type { SessionClient } from "./session.ts";

/** Beyond this, the oldest refusal is forgotten, and its client would be refused once more. */
const REMEMBERED_MAX = 10_000;
/** The bookmarks of one request that are examined at a time. */
const PROBES_MAX = 100;

/**
 * Refuses each bookmark of another history once, and ignores it afterwards. A driver replaces its
 * bookmarks only after a success, so a permanent refusal would fail every later call.
 */
export class LostBookmarks {
  readonly #queries: Pick<Queries, "isOfAnotherHistory">;
  readonly #logger: Logger;
  readonly #refused = new Set<string>();

  constructor(queries: Pick<Queries, "isOfAnotherHistory">, logger: Logger) {
    this.#queries = queries;
    this.#logger = logger;
  }

  isIgnored(client: SessionClient, bookmark: string): boolean {
    return this.#refused.size > 0 && this.#refused.has(keyOf(client, bookmark));
  }

  /**
   * Finds the bookmarks that caused a barrier to fail. It returns if concurrent requests have reported
   * all of them.
   * @throws BoltError if this request is the first to find one; `error` if there is none
   */
  async report(
    client: SessionClient,
    bookmarks: readonly string[],
    error: ReplicationError,
  ): Promise<void> {
    const lost = await this.#findLost(bookmarks, error.code === "INVALID");
    if (lost.length === 0) throw error;
    const unreported = lost.filter((bookmark) => !this.isIgnored(client, bookmark));
    if (unreported.length === 0) return;
    for (const bookmark of unreported) {
      this.#refused.add(keyOf(client, bookmark));
      if (this.#refused.size > REMEMBERED_MAX)
        this.#refused.delete(this.#refused.values().next().value as string);
    }
    const [bookmark] = unreported;
    this.#logger.log(
      "info",
      "bolt_bookmark_lost",
      "[bolt] Refused a bookmark of another history; this client's later requests ignore it",
      { bookmark, user: client.principal.name, remote: client.remote },
    );
    throw new BoltError(
      "Neo.ClientError.Transaction.InvalidBookmark",
      `The bookmark ${bookmark} belongs to another history: it is from another region or cluster, from before a restore, or was lost in a failover. Earlier writes may be missing here, and this request did nothing. Run it again: this node now ignores the bookmark`,
    );
  }

  async #findLost(bookmarks: readonly string[], isRefused: boolean): Promise<readonly string[]> {
    if (isRefused && bookmarks.length === 1) return bookmarks;
    const lost: string[] = [];
    for (let from = 0; from < Math.min(bookmarks.length, REMEMBERED_MAX); from += PROBES_MAX) {
      const probes = bookmarks.slice(from, from + PROBES_MAX).map(async (text) => {
        if (await this.#queries.isOfAnotherHistory(parseBookmark(text), isRefused)) lost.push(text);
      });
      await Promise.all(probes);
    }
    return lost;
  }
}

/**
 * Clients that read at the same position hold the same bookmark, and each should be told. A driver
 * sends no id, and uses many connections.
 */
function keyOf({ principal, remote, agent }: SessionClient, bookmark: string): string {
  return hash("sha256", JSON.stringify([bookmark, principal.name, remote, agent]), "base64");
}
