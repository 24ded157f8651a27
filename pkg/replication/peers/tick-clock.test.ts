import { describe, expect, it } from "vitest";
import { TickClock } from "./tick-clock.ts";

function atZero() {
  const time = { nowMs: 0 };
  const clock = { monotonicMs: () => time.nowMs, wallMs: () => 0 };
  return { time, ticks: new TickClock({ clock, tickMs: 20, stallMs: 250 }) };
}

describe("TickClock", () => {
  it("RA-15 late timers lose no ticks, so a lease never outlasts its duration", () => {
    const { time, ticks } = atZero();
    let counted = 0;
    while (time.nowMs < 10_000) {
      time.nowMs += 33;
      counted += ticks.advance() as number;
    }
    expect(counted).toBe(Math.floor(time.nowMs / 20));
  });

  it("RA-15 carries over the time between ticks without counting it twice", () => {
    const { time, ticks } = atZero();
    const counts = [19, 1, 19, 21, 0].map((ms) => {
      time.nowMs += ms;
      return ticks.advance();
    });
    expect(counts).toEqual([0, 1, 0, 2, 0]);
  });

  it("RA-15 reports a long gap as a stall and drops its ticks (FC-060)", () => {
    const { time, ticks } = atZero();
    time.nowMs = 250;
    expect(ticks.advance()).toBe(12);
    time.nowMs += 251;
    expect(ticks.advance()).toBe("stalled");
    time.nowMs += 20;
    expect(ticks.advance()).toBe(1);
  });

  it("RA-15 a restart discards the elapsed time", () => {
    const { time, ticks } = atZero();
    time.nowMs = 5_000;
    ticks.restart();
    time.nowMs += 40;
    expect(ticks.advance()).toBe(2);
  });
});
