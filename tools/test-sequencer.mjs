// Orders and shards the test files by their recorded times. Vitest's own times are missing in a
// fresh clone, and it shards by a hash of the path.
import path from "node:path";
import { balancedShards, recordedTimes } from "./test-times.mjs";

/** Assumed for a file that has not been measured. */
const UNRECORDED = { cpu: 10, seconds: 30 };

export class RecordedSequencer {
  #config;
  #times;

  constructor({ config }) {
    this.#config = config;
    this.#times = recordedTimes(config.root);
  }

  shard(files) {
    const { index, count } = this.#config.shard;
    const keyOf = ({ moduleId, project }) => `${moduleId} ${project.name}`;
    const sorted = files.toSorted((a, b) => (keyOf(a) < keyOf(b) ? -1 : 1));
    return balancedShards(sorted, count, (file) => this.#timeOf(file).cpu)[index - 1];
  }

  /**
   * The longest files start first, so that a run does not end with one busy worker. The files of a
   * project stay together, because vitest starts a new worker process at each change of project.
   */
  sort(files) {
    const sizeOf = ({ project }) => files.filter((file) => file.project === project).length;
    return files.toSorted(
      (a, b) =>
        sizeOf(a) - sizeOf(b) ||
        a.project.name.localeCompare(b.project.name) ||
        this.#timeOf(b).seconds - this.#timeOf(a).seconds,
    );
  }

  #timeOf({ moduleId }) {
    const name = path.relative(this.#config.root, moduleId).replaceAll(path.sep, "/");
    return this.#times.get(name) ?? UNRECORDED;
  }
}
