/** What the journal says about the application's writes under the current settings. */

import { existsSync } from "node:fs";
import { sh } from "../../base/shell.ts";
import { ListedPaths } from "../listed-paths.ts";
import { Proposal } from "./proposal.ts";
import { type Finding, readFindings, stampOf, type WritePolicy } from "./record.ts";

export interface Diagnosis {
  readonly code: "files_refused" | "files_unlisted";
  readonly cause: string;
  readonly remedy: string;
  /** A failover would lose a file that exists. */
  readonly wouldLose: boolean;
}

/** The findings that no setting covers. */
export function uncoveredFindings(policy: WritePolicy): Finding[] {
  const paths = new ListedPaths(policy.settings);
  return readFindings(policy.journal).filter(({ file, isDatabase }) =>
    paths.isUnlisted(file, isDatabase),
  );
}

/** A temporary file counts after it has gone, because its next write would be refused. */
export function isCurrent({ file, kind, stamp }: Finding): boolean {
  if (kind === "opened") return stampOf(file) !== stamp;
  return kind !== "scanned" || existsSync(file);
}

export function diagnose(policy: WritePolicy, findings: readonly Finding[]): Diagnosis | undefined {
  if (findings.length === 0) return undefined;
  const proposal = new Proposal(policy, findings);
  const filesOf = (isRefused: boolean): string[] =>
    findings.filter(({ kind }) => (kind === "refused") === isRefused).map(({ file }) => file);
  const [written, refused] = [filesOf(false), filesOf(true)];
  const causes = [
    written.length > 0 && `has written ${proposal.names(written)}, which a failover would lose`,
    refused.length > 0 && `may not write ${proposal.names(refused)}, which no setting lists`,
  ];
  const forget = findings.some(({ kind }) => kind === "scanned")
    ? `. A release belongs on an idle member. If another program wrote a file, move it away, or restart this member and run ${sh`rm -f ${policy.journal}`}`
    : "";
  return {
    code: refused.length > 0 ? "files_refused" : "files_unlisted",
    cause: `the application ${causes.filter(Boolean).join(", and ")}`,
    remedy: proposal.remedy() + forget,
    wouldLose: written.some((file) => existsSync(file)),
  };
}
