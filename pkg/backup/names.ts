/**
 * Object names. With the identities they carry all that is needed to plan a restore or to apply
 * retention.
 *
 *   TIMELINE/head-INDEX-TERM-TIME
 *   TIMELINE/identity
 *   TIMELINE/log-FIRST-LAST-TERM-TIME-COMMANDS
 *   TIMELINE/snapshot-INDEX-TERM-TIME
 *   writer, manifest, contest-REPLACED-TIME, replace-ID, handover-ID-STAGE, dismissed-ID-INDEX
 *
 * TIMELINE is `ID-at-INDEX` for one that starts with a snapshot, and `ID-at-INDEX-of-PARENT` for one
 * that continues another after that index. Heads sort first, so a paged listing that has a head
 * also has the segments below it.
 */

export interface TimelineName {
  /** A sequence number and a random suffix, such as `000003-9f2c41d7`. */
  readonly id: string;
  /** The timeline's own entries follow this index. */
  readonly start: number;
  readonly parent: string | undefined;
}

/** A head marker or a snapshot. */
export interface Point {
  readonly index: number;
  readonly term: number;
  /** The leader's wall clock when `index` was its last applied entry. */
  readonly timeMs: number;
}

/** Consecutive entries of one term. `index` is that of the last one. */
export interface Range extends Point {
  readonly first: number;
  /** The number of entries that carry a command. */
  readonly commands: number;
}

export type ParsedName = { readonly timeline: TimelineName } & (
  | ({ readonly kind: "head" | "snapshot" } & Point)
  | ({ readonly kind: "log" } & Range)
);

const padded = (index: number): string => String(index).padStart(16, "0");

const compactTime = (timeMs: number): string =>
  new Date(timeMs).toISOString().replace(/[-:.]/g, "");

function parseTime(text: string): number {
  return Date.parse(text.replace(/^(....)(..)(..T..)(..)(..)/, "$1-$2-$3:$4:$5."));
}

export function timelineId(sequence: number, random: Uint8Array): string {
  return `${String(sequence).padStart(6, "0")}-${Buffer.from(random).toString("hex")}`;
}

export const sequenceOf = (id: string): number => Number.parseInt(id, 10);

export function timelineDirectory({ id, start, parent }: TimelineName): string {
  return `${id}-at-${start}${parent === undefined ? "" : `-of-${parent}`}`;
}

export function pointName(timeline: TimelineName, kind: "head" | "snapshot", at: Point): string {
  const fields = [kind, padded(at.index), at.term, compactTime(at.timeMs)];
  return `${timelineDirectory(timeline)}/${fields.join("-")}`;
}

/** The part of a segment's name that its index range determines. */
export function segmentPrefix(timeline: TimelineName, first: number, last: number): string {
  return `${timelineDirectory(timeline)}/log-${padded(first)}-${padded(last)}-`;
}

export function segmentName(timeline: TimelineName, range: Range): string {
  const { first, index, term, timeMs, commands } = range;
  return `${segmentPrefix(timeline, first, index)}${term}-${compactTime(timeMs)}-${commands}`;
}

export const directoryOf = (name: string): string => name.slice(0, name.indexOf("/"));

/** The start that a segment's name shares with all that have its timeline and first index. */
export const firstIndexPrefix = (name: string): string => name.replace(/(\/log-\d+-).*/, "$1");

const ID = "\\d{6,}-[0-9a-f]{8}";
const TIME = "\\d{8}T\\d{9}Z";
const TIMELINE = new RegExp(`^(${ID})-at-(\\d{1,16})(?:-of-(${ID}))?$`);
const POINT = new RegExp(`^(head|snapshot)-(\\d{16})-(\\d{1,16})-(${TIME})$`);
const SEGMENT = new RegExp(`^log-(\\d{16})-(\\d{16})-(\\d{1,16})-(${TIME})-(\\d{1,16})$`);

/** @returns undefined for a name that is not that of a head, a segment or a snapshot */
export function parseName(name: string): ParsedName | undefined {
  const [directory = "", file = "", deeper] = name.split("/");
  const [, id, start, parent] = TIMELINE.exec(directory) ?? [];
  if (id === undefined || deeper !== undefined) return undefined;
  const timeline = { id, start: Number(start), parent };
  const match = SEGMENT.exec(file) ?? POINT.exec(file);
  if (match === null) return undefined;
  const [, first, index, term, time, commands] = match;
  const point = { index: Number(index), term: Number(term), timeMs: parseTime(time as string) };
  if (Number.isNaN(point.timeMs)) return undefined;
  if (first === "head" || first === "snapshot") return { timeline, kind: first, ...point };
  return { timeline, kind: "log", first: Number(first), commands: Number(commands), ...point };
}

export const identityName = (timeline: TimelineName): string =>
  `${timelineDirectory(timeline)}/identity`;

/** @returns the id of the timeline, if the name is that of an identity */
export function parseIdentityName(name: string): string | undefined {
  return TIMELINE.exec(/^(.*)\/identity(?:-\d+)?$/.exec(name)?.[1] ?? "")?.[1];
}

/** The object that each new writer overwrites, so that a running one notices it. */
export const WRITER_NAME = "writer";

export const MANIFEST_NAME = "manifest";

/** The record that two copies of a database were running at `timeMs`. */
export interface Contest {
  /** That of the tenure at the time. A later replacement decides the contest. */
  readonly replacedAtMs: number;
  readonly timeMs: number;
}

export const contestName = ({ replacedAtMs, timeMs }: Contest): string =>
  `contest-${replacedAtMs}-${timeMs}`;

export function parseContestName(name: string): Contest | undefined {
  const match = /^contest-(\d{1,16})-(\d{1,16})$/.exec(name);
  return match ? { replacedAtMs: Number(match[1]), timeMs: Number(match[2]) } : undefined;
}

/** The request that the node with this timeline in its log replace the current history. */
export const replacementName = (id: string): string => `replace-${id}`;

export function parseReplacementName(name: string): string | undefined {
  return /^replace-([0-9a-f]{16})$/.exec(name)?.[1];
}

/** A successor has `requested` the end of a timeline, or its writer has `released` it. */
export const handoverName = (id: string, stage: "requested" | "accepted" | "released"): string =>
  `handover-${id}-${stage}`;

const HANDOVER = new RegExp(`^handover-(${ID})-(requested|accepted|released)$`);

/** @returns the id of the timeline */
export function parseHandoverName(name: string): string | undefined {
  return HANDOVER.exec(name)?.[1];
}

export const DISMISSAL_PREFIX = "dismissed-";

/** The record that an operator has dealt with the writes of a superseded history, up to `last`. */
export const dismissalName = (writes: { timeline: string; last: number }): string =>
  `${DISMISSAL_PREFIX}${writes.timeline}-${writes.last}`;

const DISMISSAL = new RegExp(`^${DISMISSAL_PREFIX}(${ID})-\\d{1,16}$`);

/** @returns the id of the timeline */
export function parseDismissalName(name: string): string | undefined {
  return DISMISSAL.exec(name)?.[1];
}
