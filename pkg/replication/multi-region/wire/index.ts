export type { PeerQuery } from "./history-wire.js";
export { REGION_WIRE_LIMITS } from "./limits.js";
export {
  type MessageMetadata,
  type RegionAgreement,
  type ResponseExtras,
  readChangesFrame,
  readMetadata,
  readResponseExtras,
  readResponseFormat,
  readResponseFrame,
  toChangesFrame,
  toResponseFrame,
} from "./region-wire.js";
