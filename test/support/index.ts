export * from "../../pkg/simulation/index.js";
