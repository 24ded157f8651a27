export { Entries, type PlainCommand } from "./entries.ts";
export { type NetworkUnderTest, networkContract } from "./network-contract.ts";
export {
  type CommandSamples,
  type ContractCase,
  type MachineUnderTest,
  stateMachineContract,
} from "./state-machine-contract.ts";
export { type StorageUnderTest, storageContract } from "./storage-contract.ts";
