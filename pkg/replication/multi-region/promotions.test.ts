import { expect, it } from "vitest";
import type { RegionId } from "../../base/index.js";
import type { RegionInfo } from "../ports/index.js";
import { Promotions } from "./promotions.js";

it("MR-50 a new promotion is reported once, and one from before startup is not", () => {
  const changed: string[] = [];
  let facts = { others: [], lost: new Set() } as unknown as RegionInfo;
  const look = (region?: string, epoch = 1) => {
    const promotion = region === undefined ? undefined : { region: region as RegionId, epoch };
    facts = { ...facts, promotion };
    promotions.tick();
  };
  const parts = { propose: () => {}, tell: async () => {}, facts: () => facts };
  const make = () =>
    new Promotions({ ...parts, changed: ({ region }) => void changed.push(region) });
  let promotions = make();
  look();
  look("eu");
  look("eu");
  look("us", 2);
  expect(changed).toEqual(["eu", "us"]);
  promotions = make();
  look("us", 2);
  expect(changed).toEqual(["eu", "us"]);
});
