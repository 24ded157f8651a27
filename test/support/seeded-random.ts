export * from "../../pkg/simulation/seeded-random.js";
