import { ValueError } from "./error.ts";
import { formatFloat } from "./numbers.ts";

interface ReferenceSystem {
  readonly name: string;
  readonly dimensions: 2 | 3;
  readonly geographic: boolean;
}

export const REFERENCE_SYSTEMS: ReadonlyMap<number, ReferenceSystem> = new Map([
  [7203, { name: "cartesian", dimensions: 2, geographic: false }],
  [9157, { name: "cartesian-3d", dimensions: 3, geographic: false }],
  [4326, { name: "wgs-84", dimensions: 2, geographic: true }],
  [4979, { name: "wgs-84-3d", dimensions: 3, geographic: true }],
]);

/**
 * A point in one of four coordinate reference systems. In geographic systems, x is the longitude in
 * degrees.
 */
export class PointValue {
  readonly srid: number;
  readonly x: number;
  readonly y: number;
  readonly z: number | null;

  /** @throws ValueError `ARGUMENT` for an unknown SRID or invalid coordinates */
  constructor(srid: number, x: number, y: number, z: number | null = null) {
    this.srid = srid;
    const system = REFERENCE_SYSTEMS.get(srid);
    if (system === undefined)
      throw new ValueError(
        "ARGUMENT",
        `unknown srid ${srid}: use ${[...REFERENCE_SYSTEMS.keys()].join(", ")}`,
      );
    if ((system.dimensions === 3) !== (z !== null))
      throw new ValueError("ARGUMENT", `${system.name} has ${system.dimensions} coordinates`);
    if (![x, y, z ?? 0].every(Number.isFinite))
      throw new ValueError("ARGUMENT", "the coordinates of a point must be finite numbers");
    if (system.geographic && Math.abs(y) > 90)
      throw new ValueError("ARGUMENT", `latitude ${y} is not between -90 and 90`);
    this.x = (system.geographic ? wrapped(x) : x) + 0; // never -0
    this.y = y + 0;
    this.z = z === null ? null : z + 0;
  }

  get kind(): "point" {
    return "point";
  }

  get system(): ReferenceSystem {
    return REFERENCE_SYSTEMS.get(this.srid) as ReferenceSystem;
  }

  toString(): string {
    const { name } = this.system;
    const last = this.z === null ? "" : `, z: ${formatFloat(this.z)}`;
    return `point({x: ${formatFloat(this.x)}, y: ${formatFloat(this.y)}${last}, crs: '${name}'})`;
  }

  toJSON(): string {
    return this.toString();
  }
}

/** Normalizes a longitude to the range -180 to 180. */
function wrapped(longitude: number): number {
  if (Math.abs(longitude) <= 180) return longitude;
  return ((((longitude + 180) % 360) + 360) % 360) - 180;
}
