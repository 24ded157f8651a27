export * from "../../pkg/simulation/index.js";
export {
  HEALTHY_LINK,
  type MessageHandler,
  type MessageHits,
  type MessageLink,
  SimMessages,
} from "./sim-messages.js";
