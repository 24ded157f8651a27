import { spawnSync } from "node:child_process";
import { existsSync, mkdirSync, readFileSync } from "node:fs";
import path from "node:path";
import { gunzipSync } from "node:zlib";
import { ROOT } from "./nornicd.ts";

/** Commits whose stored data every later version opens. */
export const RELEASES = [
  "cd62eb7",
  "12f5ee3",
  "20ce6cc",
  "37652fb",
  "689cf09",
  "5328f304",
  "2ebc1935",
  "d287e9c5",
  "f225e28f",
  "9f5e26487",
] as const;
export type Release = (typeof RELEASES)[number];

/** The release of mixed clusters, downgrades, differential tests and benchmarks. */
export const PREVIOUS_RELEASE = RELEASES.at(-1) as Release;

/** The newest format level of each release. */
export const RELEASE_LEVELS: Readonly<Record<Release, number>> = {
  cd62eb7: 1,
  "12f5ee3": 2,
  "20ce6cc": 7,
  "37652fb": 8,
  "689cf09": 9,
  "5328f304": 10,
  "2ebc1935": 11,
  d287e9c5: 12,
  f225e28f: 13,
  "9f5e26487": 14,
};

export const releasesFrom = (first: Release): readonly Release[] =>
  RELEASES.slice(RELEASES.indexOf(first));

/** The releases before 0.3.0, whose stores are converted at the first start. */
export const LAYOUT_1_RELEASES: readonly Release[] = ["cd62eb7", "12f5ee3"];

const pathOf = (release: Release, name: string) =>
  path.join(ROOT, "test/compat/released", release, name);

/** Reads a fixture, which may be stored as `<name>.gz`. */
export function releasedFile(release: Release, name: string): Buffer {
  const file = pathOf(release, name);
  return existsSync(file) ? readFileSync(file) : gunzipSync(readFileSync(`${file}.gz`));
}

export function releasedJson<T>(release: Release, name: string): T {
  return JSON.parse(releasedFile(release, `${name}.json`).toString()) as T;
}

/** Extracts a data directory that the release wrote. @returns `dataDir` */
export function unpackReleased(release: Release, name: string, dataDir: string): string {
  mkdirSync(dataDir, { recursive: true });
  const archive = pathOf(release, `${name}.tar.gz`);
  const { status, stderr } = spawnSync("tar", ["-xzf", archive, "-C", dataDir]);
  if (status !== 0) throw new Error(`tar: ${stderr}`);
  return dataDir;
}
