/** One byte in the header of a command. Any other zone is identified by its offsets in 2025. */
export type TimeZone = number;
/** Sent by 0.7.0 and earlier. */
export const UNKNOWN_ZONE: TimeZone = 0;
export const UTC: TimeZone = 1;
