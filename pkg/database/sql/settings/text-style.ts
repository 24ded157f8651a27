import type { DateOrder, IntervalStyle, TemporalStyle } from "../temporal/style.ts";
import { UTC } from "../temporal/time-zone.ts";
import { findZone } from "../temporal/zone-names.ts";
import { PARAMETERS } from "./parameters.ts";

/** The settings by which values are read from text and written as text. */
export interface TextStyle extends TemporalStyle {
  /** Above 0, floats are written with the fewest digits that identify them. */
  readonly extraFloatDigits: number;
  readonly byteaOutput: "hex" | "escape";
  /** Differs between styles. A plan holds the values of its literals, so it depends on the style. */
  readonly key: string;
}

/** @param settings - canonical values by lower-case name; a missing one has its default */
export function textStyleOf(settings: ReadonlyMap<string, string>): TextStyle {
  const names = ["timezone", "datestyle", "intervalstyle", "extra_float_digits", "bytea_output"];
  const values = names.map((name) => settings.get(name) ?? PARAMETERS.get(name)?.default ?? "");
  const [zone = "", dateStyle = "", intervalStyle, extraFloatDigits, byteaOutput] = values;
  const [dateFormat, dateOrder] = dateStyle.split(", ");
  return {
    zone: findZone(zone) ?? UTC,
    dateFormat: dateFormat as TemporalStyle["dateFormat"],
    dateOrder: dateOrder as DateOrder,
    intervalStyle: intervalStyle as IntervalStyle,
    extraFloatDigits: Number(extraFloatDigits),
    byteaOutput: byteaOutput as TextStyle["byteaOutput"],
    key: JSON.stringify(values),
  };
}

export const DEFAULT_STYLE: TextStyle = textStyleOf(new Map());
