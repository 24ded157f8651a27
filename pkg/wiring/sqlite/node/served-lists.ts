/**
 * Keeps a member from running the application without data that the last instance has replicated. The
 * list is a local setting, so the log records the list of each instance.
 */

import path from "node:path";
import { sh } from "../../../base/shell.ts";
import { type FileSettings, ListedPaths } from "../../../files/listed-paths.ts";
import type { FileService } from "../../../files/node/service.ts";
import { attempt } from "../../../files/unlisted/record.ts";
import { problem } from "../../../replication/catalogue.ts";
import { pathDefectIn, reportStateProblems } from "../../../replication/client/state-problems.ts";
import type { HealthProblem } from "../../../replication/problem.ts";
import { canonicalPath } from "../../../runtime/node/canonical-path.ts";
import { repeatInBackground } from "../../../runtime/node/time.ts";
import { LoggedFiles } from "../../../sqlite/file/file-tables.ts";
import { readMetadata } from "../../../sqlite/file/metadata.ts";
import { nameOf, pathBelow } from "../../../sqlite/format/files.ts";
import { hasSamePaths, type ServedList } from "../../../sqlite/format/served-list.ts";
import { isAdoptable } from "../../../sqlite/writer/adopt.ts";
import type { HostedNode } from "./application-node.ts";
import { leftDatabaseOf } from "./application-path.ts";
import { listFormerDatabase } from "./former-database.ts";

const CHECK_MS = 1_000;
/** An examination may read the name of every file, so it waits this many checks unless a list has changed. */
const CHECKS_PER_EXAMINATION = 10;

const omission = (cause: string, text: string, severity?: "warning"): HealthProblem =>
  problem("files_omitted", cause, { remedy: { text }, ...(severity && { severity }) });

export class ServedLists {
  readonly #hosted: HostedNode;
  readonly #settings: FileSettings;
  readonly #paths: ListedPaths;
  readonly #own: ServedList;
  #problem: HealthProblem | undefined;
  #examined = "";
  #checks = 0;

  constructor(hosted: HostedNode, settings: FileSettings) {
    const paths = settings.listed.map((root) => nameOf({ root, path: "" })).sort();
    this.#hosted = hosted;
    this.#settings = settings;
    this.#paths = new ListedPaths(settings);
    this.#own = { paths, hasDatabase: settings.database !== undefined };
    reportStateProblems(hosted.node.replicator, () => (this.#problem ? [this.#problem] : []));
    // The next check repeats one that has failed, as while a snapshot replaces the replica.
    const check = (): void => attempt(() => this.#check());
    hosted.ready.then(
      () => {
        check();
        repeatInBackground(CHECK_MS, check);
      },
      () => {},
    );
  }

  /**
   * Precedes an instance, and prepares its files.
   * @param term - undefined if every member runs one, which then lists nothing
   * @throws Error if this member's list must not serve
   */
  async admit(
    term: number | undefined,
    service: FileService | undefined,
    prepareFiles: () => Promise<void>,
  ): Promise<void> {
    const { node, machine } = this.#hosted;
    if (term !== undefined) await node.replicator.read("LEADER");
    while (machine.replacing !== undefined) await machine.replacing;
    this.#problem = this.#examine();
    const defect = pathDefectIn(this.#problem && [this.#problem]);
    if (defect !== undefined) throw new Error(defect.message);
    const former = this.#lacksDatabase() ? leftDatabaseOf(this.#settings.dataDir) : undefined;
    await prepareFiles();
    if (former && service) await listFormerDatabase(former, machine, service, this.#settings);
    if (term !== undefined) await this.#record(term);
    this.#problem = undefined;
  }

  #check(): void {
    const { machine } = this.#hosted;
    if (machine.replacing !== undefined || machine.feed.isClosed) return;
    this.#checks += 1;
    const round = Math.floor(this.#checks / CHECKS_PER_EXAMINATION);
    const state = JSON.stringify([round, this.#lists()]);
    if (state !== this.#examined) this.#problem = this.#examine();
    this.#examined = state;
  }

  async #record(term: number): Promise<void> {
    const { node } = this.#hosted;
    const [last] = this.#lists();
    if (last?.hasDatabase === this.#own.hasDatabase && hasSamePaths(last, this.#own)) return;
    const { sender } = node.connectionDeps;
    const data = sender.encode(["served", this.#own]);
    const after = await sender.send(data, { term }, { files: "background" });
    await node.replicator.read("ONE", { after, maxLagEntries: Number.MAX_SAFE_INTEGER });
  }

  #lists(): readonly ServedList[] {
    return readMetadata(this.#hosted.machine.reader.connection).servedLists ?? [];
  }

  #examine(): HealthProblem | undefined {
    const [last, ...earlier] = this.#lists();
    const ofDatabase = this.#own.hasDatabase ? this.#examineNamed(last) : this.#examineUnnamed();
    const omitted = last?.paths.flatMap((root) => this.#omittedOf(root) ?? []) ?? [];
    if (ofDatabase !== undefined || last === undefined || omitted.length === 0) return ofDatabase;
    const hasServed = earlier.some((one) => hasSamePaths(one, this.#own));
    const local = [...this.#settings.local, ...omitted].join();
    return omission(
      `this member does not list ${sh`${omitted}`}, which the last instance has replicated${hasServed ? "" : ", and so starts no instance"}`,
      `restart it with ${sh`NORNICDB_FILES=${last.paths.join()}`}, or to stop replicating that, with ${sh`NORNICDB_LOCAL_FILES=${local}`}`,
      hasServed ? "warning" : undefined,
    );
  }

  /** A list that keeps a part of the root omits only the files that it does not cover. */
  #omittedOf(root: string): string | undefined {
    const { paths } = this.#own;
    const isCovered = (name: string): boolean =>
      paths.some((own) => pathBelow(own, name) !== undefined) ||
      this.#paths.isLeftOut(this.#resolve(name));
    if (isCovered(root)) return undefined;
    if (!paths.some((own) => pathBelow(root, own) !== undefined)) return root;
    const files = new LoggedFiles(this.#hosted.machine.reader.connection);
    const isOmitted = (below: string): boolean =>
      !isCovered(nameOf({ root, path: below })) &&
      files.get({ root, path: below })?.content?.kind !== "directory";
    const found = files.pathsBelow({ root, path: "" }).find(isOmitted);
    return found && nameOf({ root, path: found });
  }

  /** The last instance has kept its data in a named database, and this member has none. */
  #lacksDatabase(): boolean {
    if (this.#own.hasDatabase || this.#lists()[0]?.hasDatabase === false) return false;
    return !isAdoptable(this.#hosted.machine.reader.connection);
  }

  #examineUnnamed(): HealthProblem | undefined {
    if (!this.#lacksDatabase()) return undefined;
    const left = leftDatabaseOf(this.#settings.dataDir)?.file;
    if (left && this.#paths.isListed(left) && !this.#paths.isLeftOut(left)) return undefined;
    return omission(
      "the log has a named database, which this member neither names nor lists, and so it starts no instance",
      "restart it with NORNICDB_SQLITE_FILE; or stop it, run nornicctl sqlite leave with that variable, and list the file in NORNICDB_FILES",
    );
  }

  /** The named database must not replace a listed file that has newer data. */
  #examineNamed(last: ServedList | undefined): HealthProblem | undefined {
    if (last === undefined || last.hasDatabase) return undefined;
    const { connection } = this.#hosted.machine.reader;
    const database = this.#resolve(this.#settings.database ?? "");
    const writeIndex = isAdoptable(connection) ? 0 : (readMetadata(connection).writeIndex ?? 0);
    const isNewer = last.paths.some((root) => {
      const below = pathBelow(this.#resolve(root), database);
      const file =
        below === undefined ? undefined : new LoggedFiles(connection).get({ root, path: below });
      return file?.content !== undefined && file.index > writeIndex;
    });
    if (!isNewer) return undefined;
    return omission(
      `the last instance has replicated ${database} as a listed file, with data that the named database lacks, and so this member starts no instance`,
      "remove NORNICDB_SQLITE_FILE and the guard; or stop the application, and pass its file to nornicctl sqlite import",
    );
  }

  #resolve(name: string): string {
    return canonicalPath(path.resolve(this.#settings.directory, name));
  }
}
