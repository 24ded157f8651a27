export * from "../../pkg/simulation/index.ts";
