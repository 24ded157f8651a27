import type { RequestId } from "../../../base/index.ts";
import type { Turn } from "./turn.ts";
import { seqOf } from "./vectors.ts";

/** MR-38: holds a client's response until another region has its write. */
export function onWait(turn: Turn, request: RequestId, seq: number): void {
  const { s, options, rules } = turn;
  const isAcknowledged = [...s.senders].some(([region, { position }]) => {
    const acknowledged = position === null ? 0 : seqOf(position, options.self);
    return !s.view.lost.has(region) && rules.isAcknowledged(seq, acknowledged);
  });
  if (isAcknowledged || !s.leading || s.waits.length >= options.waitsMax) {
    turn.effects.push({ kind: "release", request, reached: isAcknowledged });
    return;
  }
  s.waits = [...s.waits, { request, seq }];
}

export function onCancelWait(turn: Turn, request: RequestId): void {
  turn.s.waits = turn.s.waits.filter((wait) => wait.request !== request);
}

/**
 * Releases the client responses whose writes another region has acknowledged.
 * @param acknowledged - the highest local sequence number acknowledged
 */
export function releaseWaits(turn: Turn, acknowledged: number): void {
  const { s, rules } = turn;
  if (s.waits.length === 0) return;
  const over = s.waits.filter(({ seq }) => rules.isAcknowledged(seq, acknowledged));
  if (over.length === 0) return;
  s.waits = s.waits.filter((wait) => !over.includes(wait));
  for (const { request } of over) turn.effects.push({ kind: "release", request, reached: true });
}

/** Releases all delayed responses with an unknown outcome. */
export function endWaits(turn: Turn): void {
  for (const { request } of turn.s.waits) {
    turn.effects.push({ kind: "release", request, reached: false });
  }
  turn.s.waits = [];
}
