import { describe, test } from "vitest";
import { WitnessSimulation } from "../simulation/support/witness-simulation.ts";
import { arbiterContract } from "./arbiter-contract.ts";

describe("arbiter contract: witness", () => {
  test.each(
    arbiterContract(() => WitnessSimulation.open()).map((one) => [one.title, one] as const),
  )("%s", (_title, one) => one.run());
});
