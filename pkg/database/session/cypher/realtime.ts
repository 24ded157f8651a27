import type { Clock } from "../../../runtime/index.ts";
import type { StatementContext } from "./protocol.ts";

/** Distinct times that a statement remembers. A replay that needs more reads the clock again. */
const READINGS_MAX = 10_000;

/**
 * The clock of `realtime()` for one execution, in milliseconds. It first repeats the readings of an
 * earlier execution, so that a replay returns the records that the client has received.
 */
export function realtimeOf(statement: StatementContext, clock: Clock): () => number {
  let calls = 0;
  let at = 0;
  return () => {
    statement.readings ??= [];
    const { readings } = statement;
    calls += 1;
    while ((readings[at]?.lastCall ?? Infinity) < calls) at += 1;
    const known = readings[at];
    if (known !== undefined) return known.ms;
    const ms = Math.trunc(clock.wallMs());
    const last = readings.at(-1);
    if (last?.ms === ms) last.lastCall = calls;
    else if (readings.length < READINGS_MAX) readings.push({ ms, lastCall: calls });
    return ms;
  };
}
