import { expect, it } from "vitest";
import type { RegionId } from "../../base/index.ts";
import type { RegionInfo } from "../ports/index.ts";
import { Promotions } from "./promotions.ts";

it("MR-50 a new promotion is reported once, and one from before startup is not", () => {
  const changed: string[] = [];
  let info = { others: [], lost: new Set() } as unknown as RegionInfo;
  const look = (region?: string, epoch = 1) => {
    const promotion = region === undefined ? undefined : { region: region as RegionId, epoch };
    info = { ...info, promotion };
    promotions.tick();
  };
  const deps = { propose: () => {}, notify: async () => {}, info: () => info };
  const make = () =>
    new Promotions({ ...deps, changed: ({ region }) => void changed.push(region) });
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
