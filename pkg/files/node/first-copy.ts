/** FS-14: decides whose copy of a path that is new to the log becomes its first version. */

import { FILE_LIMITS } from "../limits.ts";

/** The files of one path that have content. This is a peer format. */
export interface Inventory {
  /** Of all of them. */
  readonly digest: string;
  /** The digests of the first ones, by name. */
  readonly files: Readonly<Record<string, string>>;
}

/** What one member has of the new paths. This is a peer format. */
export interface CopyReport {
  /** By path, without those that are empty or missing. Null if its release cannot tell. */
  readonly copies: Readonly<Record<string, Inventory>> | null;
  /** Those that its settings do not list. */
  readonly unlisted: readonly string[];
  /** Those of which the log may have a part from this member. */
  readonly begun: readonly string[];
  readonly ranLastInstance: boolean;
}

/** By member; undefined if it has not reported. */
export type CopyReports = ReadonlyMap<string, CopyReport | undefined>;

export type FirstCopy =
  | { readonly kind: "supplied"; readonly member: string }
  | { readonly kind: "waiting"; readonly silent: readonly string[] }
  /** The member that has the data cannot supply it. */
  | { readonly kind: "unlisted"; readonly member: string }
  | { readonly kind: "differs"; readonly holders: readonly string[]; readonly files: string[] };

export function holdersOf(root: string, reports: CopyReports): string[] {
  const holds = (report: CopyReport | undefined): boolean =>
    report !== undefined && (report.copies === null || Object.hasOwn(report.copies, root));
  return [...reports.keys()].filter((member) => holds(reports.get(member))).sort();
}

/** @param chosen - the members that the operator has named, latest first */
export function decideFirstCopy(
  root: string,
  reports: CopyReports,
  leader: string,
  chosen: readonly string[],
): FirstCopy {
  const members = [...reports.keys()].sort();
  const holders = holdersOf(root, reports);
  const lists = (member: string): boolean => !reports.get(member)?.unlisted.includes(root);
  const last = members.find((one) => reports.get(one)?.ranLastInstance);
  const member =
    members.find((one) => reports.get(one)?.begun.includes(root)) ??
    chosen.find((one) => holders.includes(one)) ??
    holders.find((one) => one === last);
  if (member !== undefined) return { kind: lists(member) ? "supplied" : "unlisted", member };
  const silent = members.filter((one) => reports.get(one) === undefined);
  if (silent.length > 0 && last === undefined && chosen.length === 0)
    return { kind: "waiting", silent };
  const copies = holders.map((one) => reports.get(one)?.copies?.[root]);
  if (new Set(copies.map((one, at) => one?.digest ?? at)).size > 1)
    return { kind: "differs", holders, files: differingFiles(root, copies) };
  const supplier = [leader, ...holders].find((one) => holders.includes(one) && lists(one));
  if (supplier === undefined && holders[0] !== undefined)
    return { kind: "unlisted", member: holders[0] };
  return { kind: "supplied", member: supplier ?? leader };
}

function differingFiles(root: string, copies: readonly (Inventory | undefined)[]): string[] {
  const known = copies.filter((one) => one !== undefined);
  const names = new Set(known.flatMap(({ files }) => Object.keys(files)));
  // A longer list was cut off, and may lack a file that the member has.
  const isCut = ({ files }: Inventory): boolean =>
    Object.keys(files).length >= FILE_LIMITS.inventoryFilesMax;
  const differs = (name: string): boolean =>
    new Set(known.flatMap((one) => one.files[name] ?? (isCut(one) ? [] : ""))).size > 1;
  const found = [...names].filter(differs).sort();
  return found.length > 0 ? found : [root];
}
