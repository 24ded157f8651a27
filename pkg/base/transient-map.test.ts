import { expect, it } from "vitest";
import { seededRandom } from "../../test/support/index.ts";
import { TransientMap } from "./transient-map.ts";

it("behaves like a Map", () => {
  const random = seededRandom(1);
  const [map, model] = [new TransientMap<number, number>(), new Map<number, number>()];
  for (let step = 0; step < 500; step += 1) {
    const key = random.below(8);
    if (step % 100 === 99) for (const one of [map, model]) one.clear();
    else if (random.below(2) === 0) for (const one of [map, model]) one.set(key, step);
    else expect(map.delete(key)).toBe(model.delete(key));
    const [own, expected] = [map, model].map((one) => {
      return [one.size, one.has(key), one.get(key), [...one.keys()], [...one.values()]];
    });
    expect(own).toEqual(expected);
  }
});
