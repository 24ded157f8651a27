export { REGION_WIRE_LIMITS } from "./limits.js";
export {
  type MessageMetadata,
  type RegionAgreement,
  readChangesFrame,
  readMetadata,
  readResponseFormat,
  readResponseFrame,
  toChangesFrame,
  toResponseFrame,
} from "./region-wire.js";
