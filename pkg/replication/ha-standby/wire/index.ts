export {
  type HaSender,
  helloMessage,
  isExtendedMessage,
  isHaType,
  isHello,
  senderOf,
  toHaMessage,
  toPeerMessage,
} from "./ha-wire.ts";
export { HA_WIRE_LIMITS } from "./limits.ts";
