/**
 * The low byte is in the header of a command. For a zone other than UTC,
 * it encodes the offsets of 2025, and the higher bits are a checksum of all its transitions.
 */
export type TimeZone = number;
/** Sent by 0.7.0 and earlier. */
export const UNKNOWN_ZONE: TimeZone = 0;
export const UTC: TimeZone = 1;

const BYTE_VALUES = 256;

export function zoneByte(zone: TimeZone): TimeZone {
  return zone % BYTE_VALUES;
}

export function withTransitions(byte: TimeZone, checksum: number): TimeZone {
  return byte + BYTE_VALUES * (checksum + 1);
}
