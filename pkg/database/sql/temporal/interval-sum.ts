import { DAY_MICROS, HOUR, MINUTE, roundToEven, SECOND } from "../types/datetime.ts";
import { checkInterval, type Interval, isInt32, isInt64 } from "../types/interval.ts";
import type { Unit } from "./names.ts";
import { InputFault } from "./tokens.ts";

export const UNIT_MICROS: Readonly<Partial<Record<Unit, bigint>>> = {
  microsecond: 1n,
  millisecond: 1000n,
  second: SECOND,
  minute: MINUTE,
  hour: HOUR,
};

export const UNIT_YEARS: Readonly<Partial<Record<Unit, number>>> = {
  year: 1,
  decade: 10,
  century: 100,
  millennium: 1000,
};

function checked(value: number): number {
  if (!isInt32(value)) throw new InputFault("field");
  return value;
}

/** Adds up the quantities of an interval's input. A fraction spills into the next smaller field. */
export class IntervalSum {
  #years = 0;
  #months = 0;
  #days = 0;
  #micros = 0n;

  /** @param fraction - between -1 and 1, with the sign of `whole` */
  add(unit: Unit, whole: bigint, fraction = 0): void {
    const [micros, years] = [UNIT_MICROS[unit], UNIT_YEARS[unit]];
    if (micros !== undefined) {
      this.#addMicros(whole * micros);
      this.#addFractionalMicros(fraction * Number(micros));
    } else if (years !== undefined) {
      this.#years = checked(this.#years + checked(Number(whole) * years));
      this.#months = checked(this.#months + roundToEven(fraction * years * 12));
    } else if (unit === "month") {
      this.#months = checked(this.#months + checked(Number(whole)));
      this.#addFractionalDays(fraction * 30);
    } else if (unit === "week" || unit === "day") {
      const days = unit === "week" ? 7 : 1;
      this.#days = checked(this.#days + checked(Number(whole) * days));
      this.#addFractionalDays(fraction * days);
    } else throw new InputFault("syntax");
  }

  /** As in PostgreSQL, `hh:mm:ss` replaces the time that fractions have spilled so far. */
  setTime(micros: bigint): void {
    this.#micros = 0n;
    this.#addMicros(micros);
  }

  #addMicros(micros: bigint): void {
    this.#micros += micros;
    if (!isInt64(micros) || !isInt64(this.#micros)) throw new InputFault("field");
  }

  #addFractionalMicros(micros: number): void {
    const rest = micros % 1;
    this.#addMicros(BigInt(Math.trunc(micros) + (Math.abs(rest) > 0.5 ? Math.sign(rest) : 0)));
  }

  #addFractionalDays(days: number): void {
    this.#days = checked(this.#days + Math.trunc(days));
    this.#addFractionalMicros((days % 1) * Number(DAY_MICROS));
  }

  negate(): void {
    this.#years = checked(0 - this.#years);
    this.#months = checked(0 - this.#months);
    this.#days = checked(0 - this.#days);
    this.setTime(-this.#micros);
  }

  result(): Interval {
    const months = this.#years * 12 + this.#months;
    return checkInterval({ months, days: this.#days, micros: this.#micros });
  }
}
