import { expect, it } from "vitest";
import { KeySet } from "./key-set.ts";

it.each([4 * 1024, 1024 * 1024])("agrees with a Set when it has %i bytes of memory", (bytes) => {
  const keys = new KeySet(bytes);
  const model = new Set<string>();
  const wrong: string[] = [];
  for (let step = 0, state = 1; step < 40_000; step += 1) {
    state = (state * 48_271) % 2_147_483_647;
    const [space, key] = [step % 2, `Person:${state % 15_000}`];
    const isKnown = model.has(`${space}${key}`);
    const isRight =
      step % 3 === 0 ? keys.has(space, key) === isKnown : keys.add(space, key) !== isKnown;
    if (step % 3 !== 0) model.add(`${space}${key}`);
    if (!isRight) wrong.push(key);
  }
  keys.close();
  expect(wrong).toEqual([]);
});

it("distinguishes short keys in different spaces", () => {
  const keys = new KeySet();
  const texts = ["", ...Array.from({ length: 128 }, (_, code) => String.fromCharCode(code))];
  const added = [0, 1, 2, 3, 4, 5].flatMap((space) => texts.map((text) => keys.add(space, text)));
  expect(added).not.toContain(false);
});
