import type { EdgeRecord } from "../../graph/records.ts";
import { isSqliteCorruption } from "../../integrity/corruption.ts";
import type { Connection, Statement } from "../connection.ts";
import { linkChecksum } from "../graph/link-checksum.ts";
import { isValidToken, storedTokens, type TokenKind } from "../graph/tokens.ts";
import type { IndexSums } from "./check-indexes.ts";

/** An end whose node is missing must not refer to another node. */
const refersTo = (key: string, id: string): string =>
  `coalesce((SELECT key FROM nodes WHERE id = e.${id}) = e.${key},
            NOT EXISTS (SELECT 1 FROM nodes WHERE key = e.${key}))`;

const HAS_ENDS = `${refersTo("source", "from_id")} AND ${refersTo("target", "to_id")}`;

const isIn = (index: string): string =>
  `EXISTS (SELECT 1 FROM edges INDEXED BY ${index} WHERE source = e.source AND token = e.token
           AND target = e.target AND key = e.key AND link = e.link)`;

type Link = [key: number, source: number, token: number, target: number, link: number];

/**
 * Verifies the local keys of one snapshot against its records: the label entries, the adjacency
 * columns and indexes, and the dictionary. No record's hash covers them.
 */
export class KeyCheck {
  readonly #connection: Connection;
  readonly #sums: IndexSums | undefined;
  readonly #label: Statement;
  readonly #link: Statement;
  readonly #token: Statement;
  /** The key of each name that a record has used, and the number of those records. */
  readonly #used = { label: new Map<string, Usage>(), type: new Map<string, Usage>() };

  /** @param sums - if given, expected index entries are added to them instead of being looked up */
  constructor(connection: Connection, sums?: IndexSums) {
    this.#sums = sums;
    this.#connection = connection;
    this.#token = connection.prepare("SELECT key FROM tokens WHERE kind = ? AND name = ?").pluck();
    this.#label = connection.prepare(
      `SELECT 1 FROM nodes n
       CROSS JOIN node_labels l ON l.label = @label AND l.node = n.key AND +l.node_id = n.id
       CROSS JOIN node_labels i INDEXED BY node_labels_by_id
         ON i.label = @label AND i.node_id = n.id AND i.node = n.key
       WHERE n.id = @id`,
    );
    const where = sums ? "key = ?" : `id = ? AND ${isIn("edges_out")} AND ${isIn("edges_in")}`;
    this.#link = connection
      .prepare(
        `SELECT key, source, token, target, link FROM edges e WHERE ${where} AND ${HAS_ENDS}`,
      )
      .raw();
  }

  hasLabelEntries(id: string, key: number, labels: readonly string[]): boolean {
    return labels.every((name) => {
      const label = this.#use("label", name);
      if (this.#sums === undefined) return this.#label.get({ label, id }) !== undefined;
      this.#sums.labels.add([label, key, id]);
      this.#sums.labelsById.add([label, id, key]);
      return label !== null;
    });
  }

  isLinked({ id, type }: EdgeRecord, rowid: number): boolean {
    const found = this.#link.get(this.#sums ? rowid : id) as Link | undefined;
    if (found === undefined) return false;
    const [key, source, token, target, link] = found;
    this.#sums?.outgoing.add([source, token, target, key, link]);
    this.#sums?.incoming.add([target, token, source, key, link]);
    return token === this.#use("type", type) && link === linkChecksum(key, source, token, target);
  }

  /** Counts corrupt and miscounted tokens. Call after every record has been checked. */
  wrongTokens(): number {
    try {
      return storedTokens(this.#connection).filter(
        (token) =>
          !isValidToken(token) ||
          token.count !== (this.#used[token.kind].get(token.name)?.count ?? 0) ||
          this.#token.get(token.kind, token.name) !== token.key,
      ).length;
    } catch (error) {
      if (isSqliteCorruption(error)) return 1;
      throw error;
    }
  }

  #use(kind: TokenKind, name: string): number | null {
    let usage = this.#used[kind].get(name);
    if (usage === undefined) {
      usage = { key: (this.#token.get(kind, name) as number | undefined) ?? null, count: 0 };
      this.#used[kind].set(name, usage);
    }
    usage.count += 1;
    return usage.key;
  }
}

interface Usage {
  readonly key: number | null;
  count: number;
}
