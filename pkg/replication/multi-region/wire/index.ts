export type { PeerQuery } from "./history-wire.ts";
export { REGION_WIRE_LIMITS } from "./limits.ts";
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
} from "./region-wire.ts";
