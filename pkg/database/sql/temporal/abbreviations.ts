import { fixedZone, type TimeZone } from "./time-zone.ts";
import { abbreviationUses, findZone, unknownZone } from "./zone-names.ts";

/** The abbreviations that PostgreSQL accepts by default, by their offset in minutes east of UTC. */
const FIXED: readonly (readonly [minutes: number, names: string])[] = [
  [-600, "hst taht"],
  [-570, "mart"],
  [-540, "akst gamt"],
  [-480, "akdt pst"],
  [-420, "mst pdt"],
  [-360, "cst galt mdt"],
  [-300, "act cdt cot est pet"],
  [-240, "amt ast bot edt"],
  [-210, "nft nst"],
  [-180, "adt bra brt clst gft pmst pyst uyt wgt"],
  [-150, "ndt"],
  [-120, "brst fnt pmdt uyst wgst"],
  [-60, "azot egt fnst"],
  [0, "azost egst gmt uct ut utc wet z zulu"],
  [60, "bst cet met mez wat wetdst"],
  [120, "bdst cest cetdst eet ist mest mesz metdst sast"],
  [180, "eat eest eetdst fet idt"],
  [210, "irt"],
  [240, "msd mut ret sct"],
  [270, "aft"],
  [300, "must mvt pkt tft tjt uzt"],
  [345, "npt"],
  [360, "almt bdt btt kgst pkst uzst xjt yekst"],
  [390, "mmt"],
  [420, "almst cxt ict wast"],
  [480, "awst bnt bort cct hkt myt pht wadt"],
  [525, "acwst"],
  [540, "awsst jayt jst kst pwt ulast wdt"],
  [570, "acst cast"],
  [600, "aest chut ddut kdt ligt mpt pgt trut yapt"],
  [630, "acdt acsst cadt lhst sadt"],
  [660, "aedt aesst pont vut"],
  [720, "fjt gilt mht nzst nzt tvt wakt wft"],
  [765, "chast"],
  [780, "fjst nzdt tot"],
  [825, "chadt"],
];

/** Abbreviations whose offset has changed, by the zone that defines it. */
const CHANGING: readonly (readonly [zone: string, names: string])[] = [
  ["America/Argentina/Buenos_Aires", "arst art"],
  ["America/Asuncion", "pyt"],
  ["America/Caracas", "vet"],
  ["America/Guyana", "gyt"],
  ["America/Santiago", "clt"],
  ["Antarctica/Davis", "davt"],
  ["Antarctica/Mawson", "mawt"],
  ["Asia/Anadyr", "anast anat"],
  ["Asia/Ashgabat", "tmt"],
  ["Asia/Baku", "azst azt"],
  ["Asia/Bishkek", "kgt"],
  ["Asia/Colombo", "lkt"],
  ["Asia/Irkutsk", "irkst irkt"],
  ["Asia/Kamchatka", "petst pett"],
  ["Asia/Krasnoyarsk", "krast krat"],
  ["Asia/Magadan", "magst magt"],
  ["Asia/Novosibirsk", "novst novt"],
  ["Asia/Omsk", "omsst omst"],
  ["Asia/Singapore", "sgt"],
  ["Asia/Tbilisi", "gest get"],
  ["Asia/Ulaanbaatar", "ulat"],
  ["Asia/Vladivostok", "vlast vlat"],
  ["Asia/Yakutsk", "yakst yakt"],
  ["Asia/Yekaterinburg", "yekt"],
  ["Asia/Yerevan", "amst"],
  ["Atlantic/Stanley", "fkst fkt"],
  ["Australia/Lord_Howe", "lhdt"],
  ["Europe/Moscow", "msk"],
  ["Europe/Volgograd", "volt"],
  ["Indian/Chagos", "iot"],
  ["Pacific/Easter", "easst east"],
  ["Pacific/Fakaofo", "tkt"],
  ["Pacific/Kiritimati", "lint"],
  ["Pacific/Kosrae", "kost"],
  ["Pacific/Niue", "nut"],
  ["Pacific/Rarotonga", "ckt"],
];

const MEANINGS: ReadonlyMap<string, number | string> = new Map(
  [...FIXED, ...CHANGING].flatMap(([meaning, names]) =>
    names.split(" ").map((name) => [name, meaning] as const),
  ),
);

/** @param name - in lower case */
export function findAbbreviation(name: string): TimeZone | undefined {
  const meaning = MEANINGS.get(name);
  if (meaning === undefined) return undefined;
  const upper = name.toUpperCase();
  if (typeof meaning === "number") return fixedZone(upper, meaning * 60);
  const zone = findZone(meaning) as TimeZone;
  const uses = abbreviationUses(meaning).filter((use) => use.name === upper);
  return {
    name: upper,
    definedBy: zone,
    offsetAt: (instant) =>
      uses.findLast(({ start }) => start <= instant)?.offset ?? zone.offsetAt(instant),
    abbreviationAt: () => upper,
  };
}

/**
 * Resolves the zone of `AT TIME ZONE`. An abbreviation comes first, so `CET` has no summer time.
 * @throws SqlError `22023` for an unknown zone
 */
export function zoneArgument(name: string): TimeZone {
  const zone = findAbbreviation(name.toLowerCase()) ?? findZone(name);
  if (zone === undefined) throw unknownZone(name);
  return zone;
}
