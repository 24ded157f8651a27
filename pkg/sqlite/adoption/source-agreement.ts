/**
 * Decides how a new cluster starts from an application's file. Every member reports its file, and no
 * member sends one until it has all reports. The log then accepts only the first adoption.
 */

import type { FileAttributes } from "./guard/file-attributes.ts";

/** What a member found when it started. This is a peer format. */
export interface SourceReport {
  /** Null if the member has no file, or a blank one. */
  readonly checksum: string | null;
  /** See `SourceIdentity`. Absent without a file. */
  readonly header?: string | undefined;
  /** Those of the adopted file, as far as the member knows them. */
  readonly attributes?: FileAttributes | undefined;
  /** The path of a guard, or of the marker of an adoption by 0.7.0; null if there is none. */
  readonly marker: string | null;
}

/** By the name of the member; null while it has not reported. */
export type SourceReports = ReadonlyMap<string, SourceReport | null>;

export type Agreement =
  | { readonly kind: "waiting" | "refused"; readonly reason: string }
  | { readonly kind: "empty" }
  | { readonly kind: "adopt"; readonly sender: string };

/** AF-1, AF-2. Valid only if the database was still new after the reports had been collected. */
export function agreeOnSource(reports: SourceReports): Agreement {
  const members = [...reports.keys()].sort();
  const marked = members.find((name) => reports.get(name)?.marker);
  if (marked !== undefined) {
    const reason = `the cluster has no data, but ${reports.get(marked)?.marker} on ${marked} shows that the database was replicated before: correct NORNICDB_DATA_DIR or restore a backup. To start without that data, delete that path on every member`;
    return { kind: "refused", reason };
  }
  const silent = members.filter((name) => reports.get(name) === null);
  if (silent.length > 0) {
    const reason = `a new cluster needs every member to report whether it has a file to adopt: start ${silent.join(", ")}`;
    return { kind: "waiting", reason };
  }
  const holders = members.filter((name) => reports.get(name)?.checksum);
  const differ = (field: "checksum" | "header"): boolean =>
    new Set(holders.flatMap((name) => reports.get(name)?.[field] ?? [])).size > 1;
  if (differ("checksum") || differ("header")) {
    const reason = `nothing was adopted, because the files of ${holders.join(", ")} differ: stop these members, keep the right file, move the others away, and start again`;
    return { kind: "refused", reason };
  }
  const [sender] = holders;
  return sender === undefined ? { kind: "empty" } : { kind: "adopt", sender };
}
