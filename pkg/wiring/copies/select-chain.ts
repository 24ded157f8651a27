/**
 * Selects what a recovery keeps. A chain is a state, or the empty state, followed by ranges of
 * entries without a gap, all of one history. Pure.
 */

import {
  compareHistories,
  EMPTY_HISTORY,
  type History,
  historyUpTo,
  isDivergent,
  writesBeyond,
} from "../../replication/history/index.ts";
import type { Copy } from "./copy.ts";
import { copyUpTo, reconcile } from "./reconcile.ts";

/** Each copy continues at the end of the previous one. */
export type Chain = readonly Copy[];

/** Entries that a holder has or had, and that may be acknowledged writes. */
export interface Loss extends Pick<Copy, "holder" | "place"> {
  readonly first: number;
  readonly last: number;
}

export interface Selection {
  /** Without the entries that an election or an operator has replaced. */
  readonly copies: readonly Copy[];
  /** The writes that the chain should reach. */
  readonly target: History;
  /** Empty if nothing can be recovered. */
  readonly chain: Chain;
  readonly losses: readonly Loss[];
  /** The copies with writes that contradict the target. */
  readonly conflicting: readonly Copy[];
}

export const endOf = (chain: Chain): History => chain.at(-1)?.history ?? EMPTY_HISTORY;

const writesOf = ({ history, lastWrite }: Copy): History => historyUpTo(history, lastWrite);
const contradicts = (copy: Copy, writes: History): boolean =>
  isDivergent(compareHistories(writesOf(copy), writes));

/**
 * WI-25: selects the chain that keeps the most writes, and counts what it loses.
 * @param keep - the holder whose history prevails. To keep the node is to give up what only the
 * backup has, even without a conflict.
 */
export function selectChain(found: readonly Copy[], keep?: string): Selection {
  const copies = reconcile(found);
  const kept = copies.filter(({ holder }) => holder === keep);
  const anchor = newestWrites(kept);
  const ignored = kept[0]?.place === "node" ? "backup" : undefined;
  const target = newestWrites(
    copies.filter((copy) => copy.place !== ignored && !contradicts(copy, anchor)),
  );
  const usable = copies.map((copy) => partWithin(copy, target));
  const reach = (chain: Chain): number =>
    chain.length === 0 ? -1 : Math.min(endOf(chain).last, target.last);
  const chain = poolsOf(usable)
    .map(longestChain)
    .reduce((best, next) => (reach(next) > reach(best) ? next : best));
  const conflicting = copies.filter((copy) => contradicts(copy, target));
  return { copies, target, chain, conflicting, losses: lossesOf(endOf(chain), copies) };
}

/** What each holder has beyond the history that is kept. */
export function lossesOf(kept: History, copies: readonly Copy[]): Loss[] {
  const losses = new Map<string, Loss>();
  for (const { holder, place, history, lastWrite } of copies) {
    const range = writesBeyond(kept, history, lastWrite);
    if (range === undefined) continue;
    const first = Math.min(range.first, losses.get(holder)?.first ?? lastWrite);
    const last = Math.max(lastWrite, losses.get(holder)?.last ?? 0);
    losses.set(holder, { holder, place, first, last });
  }
  return [...losses.values()];
}

/** Whether a copy has the entries that follow a chain. */
export function continues(chain: Chain, { kind, after, history, holder }: Copy): boolean {
  const end = endOf(chain);
  if (kind !== "entries" || after > end.last) return false;
  if (compareHistories(end, history).kind !== "ancestor") return false;
  // Every database uses the same terms, so a copy that has lost its history file proves nothing.
  const isSameOrigin = end.origin?.id === historyUpTo(history, end.last).origin?.id;
  return isSameOrigin || holder === chain.at(-1)?.holder;
}

function newestWrites(copies: readonly Copy[]): History {
  return copies
    .map(writesOf)
    .reduce((best, next) => (next.last > best.last ? next : best), EMPTY_HISTORY);
}

function partWithin(copy: Copy, target: History): Copy {
  const { common } = compareHistories(copy.history, target);
  return common === target.last && copy.lastWrite <= common ? copy : copyUpTo(copy, common);
}

/**
 * The sets of copies that one machine can combine, the least disruptive first. A peer's state can
 * be brought here as a snapshot file, but its log cannot.
 */
function poolsOf(all: readonly Copy[]): Copy[][] {
  const parts = all.filter(({ kind }) => kind !== "directory");
  const peers = new Set(parts.filter(({ place }) => place === "peer").map(({ holder }) => holder));
  return [
    all.filter(({ kind }) => kind === "directory"),
    ...[...peers].map((id) => parts.filter(({ holder }) => holder === id)),
    parts.filter(({ place }) => place === "node" || place === "backup"),
    ...[...peers].map((id) =>
      parts.filter(({ holder, place }) => holder === id || place === "backup"),
    ),
    parts.filter(({ place }) => place !== "peer"),
    parts.filter(({ place, kind }) => place !== "peer" || kind === "state"),
  ];
}

/** Among chains of equal length, the one with the newest state replays the fewest entries. */
function longestChain(pool: readonly Copy[]): Chain {
  const newestFirst = pool.toSorted((a, b) => b.history.last - a.history.last);
  const extend = (chain: Chain): Chain => {
    const next = newestFirst.find((copy) => continues(chain, copy));
    return next === undefined ? chain : extend([...chain, next]);
  };
  const states = newestFirst.filter(({ kind }) => kind === "state" || kind === "directory");
  return [...states.map((state) => extend([state])), extend([])].reduce((best, next) =>
    endOf(next).last > endOf(best).last ? next : best,
  );
}
