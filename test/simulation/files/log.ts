/** The replicated log, and each member's replica of it. */

import path from "node:path";
import { crc32 } from "node:zlib";
import { visibleFiles } from "../../../pkg/files/disk/visible-files.ts";
import type { FilesHost } from "../../../pkg/files/protocol.ts";
import { FULL } from "../../../pkg/replication/core/disk-conditions.ts";
import { ReplicationError } from "../../../pkg/replication/errors.ts";
import type { Entry } from "../../../pkg/replication/ports/index.ts";
import { delay } from "../../../pkg/runtime/index.ts";
import type { SeededRandom, VirtualTime } from "../../../pkg/simulation/index.ts";
import { connect } from "../../../pkg/sqlite/file/connection.ts";
import { LoggedFiles } from "../../../pkg/sqlite/file/file-tables.ts";
import { chunkCount } from "../../../pkg/sqlite/format/file-digest.ts";
import { type FileContent, nameOf } from "../../../pkg/sqlite/format/files.ts";
import { Entries, type PlainCommand } from "../../contract/entries.ts";
import { command, Replica } from "../../support/sqlite/replica.ts";
import { isPlain } from "./application.ts";
import { raw } from "./system-calls.ts";

const TIMEOUT_MS = 300;

export class Log {
  condition: "working" | "full" | "no quorum" = "working";
  term = 1;
  readonly committed: Entry[];
  readonly #entries = new Entries();
  readonly #time: VirtualTime;
  readonly #random: SeededRandom;
  /** Appended, and neither committed nor dropped. */
  #undecided: PlainCommand[] = [];

  constructor(time: VirtualTime, random: SeededRandom, level: number) {
    this.#time = time;
    this.#random = random;
    this.committed = [this.#entries.level(level)];
  }

  /** Resolves when the entry is committed. One whose call fails may be committed later. */
  async append(...[entry, bytes, { term }]: Parameters<FilesHost["send"]>): Promise<void> {
    if (term !== this.term) throw new ReplicationError("NOT_LEADER", "another member leads");
    if (this.condition === "full") throw new ReplicationError("OVERLOADED", FULL);
    this.#undecided.push(command(["files", entry], bytes.length > 0 ? bytes : undefined));
    await delay(this.#time, this.#random.pick([1, 3, 20]));
    if (this.condition !== "no quorum" && term === this.term) return this.#commit(Infinity);
    await delay(this.#time, TIMEOUT_MS);
    throw new ReplicationError("COMMIT_UNKNOWN", "no quorum has confirmed it");
  }

  /** The next leader has some of the undecided entries. */
  elect(): void {
    this.#commit(this.#random.below(this.#undecided.length + 1));
    this.#undecided = [];
    this.term += 1;
  }

  #commit(count: number): void {
    for (const one of this.#undecided.splice(0, count))
      this.committed.push(this.#entries.plain(one));
  }
}

export class LogReplica extends Replica {
  #applied = 0;
  isCorrupt = false;
  readonly #checksums = new Map<string, string>();

  /** The first entry with files creates their tables. */
  get hasFiles(): boolean {
    return this.#applied > 1;
  }

  /** @throws if an entry meets a corrupt block */
  catchUp({ committed }: Log): void {
    if (this.#applied === committed.length) return;
    this.apply(committed.slice(this.#applied));
    this.#applied = committed.length;
  }

  /** Its plain files, as the application would find them. */
  files(): string {
    const connection = connect(this.file, "read");
    try {
      const files = new LoggedFiles(connection);
      const sumOf = (content: FileContent): string => {
        const chunks = Array.from({ length: chunkCount(content.size) }, (_, at) =>
          files.readChunk(content, at),
        );
        return crc32(Buffer.concat(chunks)).toString(36);
      };
      const described = visibleFiles(files).flatMap(([at, content]) => {
        const name = path.relative("data", nameOf(at));
        if (content.kind === "directory" || !isPlain(name)) return [];
        return `${name}=${this.#checksums.getOrInsertComputed(`${content.digest ?? content.data} ${content.size}`, () => sumOf(content))}`;
      });
      return described.sort().join(" ");
    } finally {
      connection.close();
    }
  }

  /** Stands for a snapshot from another member. */
  repair(log: Log): void {
    this.restart(() => raw.rmSync(path.dirname(this.file), { recursive: true }));
    this.#applied = 0;
    this.isCorrupt = false;
    this.catchUp(log);
  }
}
