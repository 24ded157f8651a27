import { systemClock } from "../../../runtime/node/time.ts";
import { stampOf, statOf } from "../../disk/read-disk.ts";
import { belongsToDatabase } from "../../disk/side-files.ts";
import { FILE_LIMITS } from "../../limits.ts";
import { attempt } from "../../unlisted/record.ts";
import type { MemberDeps } from "../shared/deps.ts";
import type { OpenFiles } from "./open-files.ts";

type MappingsDeps = Pick<MemberDeps, "directories" | "paths" | "writers">;

/** FS-4: finds the listed files that the instance can change through memory, which gives no event. */
export class Mappings {
  readonly #openFiles: OpenFiles;
  readonly #deps: MappingsDeps;
  /** The files that are open for reading and writing, as a mapping requires, with their last stamps. */
  #mappable = new Map<string, string | undefined>();
  #signature: string | undefined;
  #dueMs = 0;

  constructor(openFiles: OpenFiles, deps: MappingsDeps) {
    this.#openFiles = openFiles;
    this.#deps = deps;
  }

  /**
   * Call after each barrier. Most applications map nothing, and must not pay for it in each response.
   * @returns the files that a new mapping, or one that is gone again, may have changed
   */
  refresh({ isNewCut }: { readonly isNewCut: boolean }): string[] {
    const { directories, paths, writers } = this.#deps;
    const nowMs = systemClock.monotonicMs();
    const signature = writers.mappingsSignature();
    const isDue = nowMs >= this.#dueMs || signature !== this.#signature;
    const isChosen = (file: string): boolean =>
      directories.placeAt(file) !== undefined && !attempt(() => belongsToDatabase(file));
    if (isDue) {
      this.#dueMs = nowMs + FILE_LIMITS.mappingsMs;
      this.#signature = signature;
      const files = this.#openFiles.mappable(isChosen);
      this.#mappable = new Map(files.map((file) => [file, this.#mappable.get(file)]));
    }
    const changed: string[] = [];
    if (isDue || (isNewCut && this.#mappable.size > 0)) {
      const mapped = new Set(this.#openFiles.mapped().values().filter(isChosen));
      changed.push(...mapped.difference(paths.having("isMapped")));
      paths.setOnly("isMapped", mapped);
    }
    // The first write through a mapping sets the file's time.
    for (const [file, before] of this.#mappable) {
      const stamp = attempt(() => stampOf(file, statOf(file)).text);
      if (stamp !== before) changed.push(file);
      this.#mappable.set(file, stamp);
    }
    return changed;
  }
}
