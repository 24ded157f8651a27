/** Finds the unlisted files that one member has and another lacks, which the application may read. */

import { lstatSync } from "node:fs";
import path from "node:path";
import { sh } from "../../base/shell.ts";
import { problemIf } from "../../replication/catalogue.ts";
import type { HealthProblem } from "../../replication/problem.ts";
import { canonicalPath } from "../../runtime/node/canonical-path.ts";
import { FILE_LIMITS } from "../limits.ts";
import type { FileSettings } from "../path-rules.ts";
import { isOfRelease } from "./proposal.ts";
import { attempt, isOutput } from "./record.ts";
import { UnlistedTree } from "./tree.ts";

/** The unlisted files below a member's working directory. This is a peer format. */
export interface Listing {
  readonly files: readonly string[];
  /** Those to which the member's own output is redirected. */
  readonly streams: readonly string[];
  /** Set if the list was cut off: it is complete only for paths with fewer components. */
  readonly depth?: number;
}

const depthOf = (file: string): number => file.split(path.sep).length;

export function listUnlisted(settings: FileSettings): Listing {
  const top = canonicalPath(settings.directory);
  // The rest of a machine is not the application's.
  if (top === path.sep) return { files: [], streams: [], depth: 0 };
  const tree = new UnlistedTree(settings);
  const found = tree.includes(top) ? [...tree.files(top).take(FILE_LIMITS.comparedFilesMax)] : [];
  const relative = (file: string): string => path.relative(top, file);
  const files = found.map(relative);
  const streams = found.filter((one) => attempt(() => isOutput(lstatSync(one)))).map(relative);
  const isCut = files.length === FILE_LIMITS.comparedFilesMax;
  return { files, streams, ...(isCut && { depth: depthOf(files.at(-1) as string) }) };
}

/** @param listings - by member */
export function differencesOf(listings: ReadonlyMap<string, Listing>): HealthProblem[] {
  const members = [...listings].map(([id, { files }]) => ({ id, files: new Set(files) }));
  const all = [...listings.values()];
  const depth = Math.min(...all.map((one) => one.depth ?? Infinity));
  const streams = new Set(all.flatMap((one) => one.streams));
  const lacking = (file: string): string[] =>
    members.flatMap(({ id, files }) => (files.has(file) ? [] : id)).sort();
  const differing = [...new Set(all.flatMap(({ files }) => files))]
    .filter((file) => depthOf(file) < depth && !streams.has(file) && lacking(file).length > 0)
    .sort();
  const { code = [], data = [] } = Object.groupBy(differing, (one) =>
    isOfRelease(one) ? "code" : "data",
  );
  const describe = (files: readonly string[]): string | undefined => {
    const named = files
      .slice(0, FILE_LIMITS.namedMax)
      .map((file) => `${sh`${file}`} is missing on ${lacking(file).join(" and ")}`);
    const rest =
      files.length > named.length ? `, and ${files.length - named.length} more files` : "";
    return named.length > 0
      ? `the working directories differ: ${named.join(", ")}${rest}`
      : undefined;
  };
  const remedy = {
    text: "unless a release is being rolled out, install the same code on every member",
  };
  return [
    ...problemIf("files_differ", describe(data)),
    ...problemIf("files_differ", describe(code), { severity: "warning", remedy }),
  ];
}
