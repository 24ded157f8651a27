import { describe, expect, it } from "vitest";
import { constructPoint, isWithinBox, pointDistance, type Value } from "./index.ts";

const point = (fields: Readonly<Record<string, Value>>) =>
  constructPoint(new Map(Object.entries(fields)));

describe("points", () => {
  it.each<[Readonly<Record<string, Value>>, string]>([
    [{ x: 1, y: 2 }, "point({x: 1.0, y: 2.0, crs: 'cartesian'})"],
    [{ x: 1, y: 2, z: 3 }, "point({x: 1.0, y: 2.0, z: 3.0, crs: 'cartesian-3d'})"],
    [{ longitude: 190, latitude: 2 }, "point({x: -170.0, y: 2.0, crs: 'wgs-84'})"],
    [{ x: 1, y: 2, srid: 4326 }, "point({x: 1.0, y: 2.0, crs: 'wgs-84'})"],
    [{ x: 1, y: 2, z: 0, crs: "WGS-84-3D" }, "point({x: 1.0, y: 2.0, z: 0.0, crs: 'wgs-84-3d'})"],
  ])("of %j is %s", (fields, expected) => {
    expect(String(point(fields))).toBe(expected);
  });

  it.each<[Readonly<Record<string, Value>>, string]>([
    [{ x: 1 }, "needs x and y"],
    [{ x: 1, y: 2, crs: "mars" }, "use cartesian (7203)"],
    [{ x: 1, y: 2, srid: 9157 }, "cartesian-3d has 3 coordinates"],
    [{ longitude: 1, latitude: 91 }, "latitude 91"],
    [{ x: "1", y: 2 }, "x must be a number"],
    [{ x: 1, y: 2, hight: 3 }, "no field 'hight'"],
  ])("of %j is refused", (fields, message) => {
    expect(() => point(fields)).toThrow(message);
  });

  it("geographic distances are in metres, and null across reference systems", () => {
    const london = point({ longitude: -0.1276, latitude: 51.5072 });
    const paris = point({ longitude: 2.3522, latitude: 48.8566 });
    expect(Number(pointDistance(london, paris)) / 1000).toBeCloseTo(343.9, 0);
    expect(pointDistance(point({ x: 0, y: 0 }), point({ x: 3, y: 4 }))).toEqual({ value: 5 });
    expect(pointDistance(london, point({ x: 0, y: 0 }))).toBeNull();
  });

  it("a geographic box may cross longitude 180", () => {
    const [from, to] = [170, -170].map((longitude, at) => point({ longitude, latitude: at * 10 }));
    const inside = (longitude: number) =>
      isWithinBox(point({ longitude, latitude: 5 }), from as Value, to as Value);
    expect([inside(180), inside(-175), inside(0)]).toEqual([true, true, false]);
  });
});
