/** String forms of values that both formats of the Query API use. */

/** Well-known text, preceded by the SRID. */
export function pointText([srid, ...coordinates]: readonly number[]): string {
  const kind = coordinates.length === 3 ? "POINT Z" : "POINT";
  return `SRID=${srid};${kind} (${coordinates.join(" ")})`;
}
