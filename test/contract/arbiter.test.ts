import { describe, test } from "vitest";
import { WitnessSimulation } from "../simulation/support/witness-simulation.js";
import { arbiterContract } from "./arbiter-contract.js";

describe("arbiter contract: witness", () => {
  test.each(
    arbiterContract(() => WitnessSimulation.open()).map((one) => [one.title, one] as const),
  )("%s", (_title, one) => one.run());
});
