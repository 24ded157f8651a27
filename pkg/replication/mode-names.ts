export const MODES = ["standalone", "ha_standby", "raft", "multi_region"] as const;
export type Mode = (typeof MODES)[number];
