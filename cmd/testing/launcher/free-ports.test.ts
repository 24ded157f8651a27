import { expect, it } from "vitest";
import { freePorts, isFree } from "./free-ports.ts";

it("no port is returned twice, although no server listens on it yet", async () => {
  // Without reservations, 250 random ports contain a duplicate in five rounds out of six.
  for (let round = 0; round < 4; round += 1) {
    const ports: number[] = [];
    while (ports.length < 250) ports.push(...(await freePorts(1)));
    expect(new Set(ports).size).toBe(250);
    expect(await isFree(ports[0] as number)).toBe(true);
  }
});
